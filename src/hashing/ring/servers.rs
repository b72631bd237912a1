//! The validated list of servers of a placement, with their names, weights and racks.
use std::collections::{BTreeMap, BTreeSet};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;
use thiserror::Error;

/// An error from creating or changing a placement.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Error {
    /// A parameter is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// No server has the given name.
    #[error("no server {name:?}")]
    Unknown {
        /// The name that was not found.
        name: String,
        /// The names of all servers.
        known: Vec<String>,
    },
}

/// A server that can hold keys.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Server {
    /// The server's name, unique within a placement.
    pub name: String,
    /// The server's relative share of the keys. Must be finite and positive.
    pub weight: f64,
    /// The server's rack, which is its failure domain.
    pub rack: Option<String>,
}

impl Server {
    /// Creates a server with weight 1 and no rack.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), weight: 1.0, rack: None }
    }
}

/// A non-empty list of servers in insertion order. Other types refer to a server by its index in this list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Vec<Server>")]
pub struct Servers(Vec<Server>);

/// Validates a deserialized list in the same way as a new one.
impl TryFrom<Vec<Server>> for Servers {
    type Error = Error;
    fn try_from(servers: Vec<Server>) -> Result<Self, Error> {
        Self::new(servers)
    }
}

impl Servers {
    /// Creates the list. Fails if it is empty, a name occurs twice, or a weight is not finite and positive.
    pub fn new(servers: Vec<Server>) -> Result<Self, Error> {
        let mut all = Self(Vec::new());
        all.add(servers)?;
        if all.0.is_empty() {
            return Err(Invalid::new("nodes", "[]", "at least one node").into());
        }
        Ok(all)
    }

    /// Returns all servers.
    pub fn all(&self) -> &[Server] {
        &self.0
    }

    /// Returns the number of servers.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Always returns `false`, because the list is never empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the index of the server called `name`.
    pub fn number(&self, name: &str) -> Result<usize, Error> {
        self.0.iter().position(|it| it.name == name).ok_or_else(|| self.unknown(name))
    }

    fn unknown(&self, name: &str) -> Error {
        let known = self.0.iter().map(|it| it.name.clone()).collect();
        Error::Unknown { name: name.to_owned(), known }
    }

    /// Appends servers. On error, the list is unchanged.
    pub fn add(&mut self, more: Vec<Server>) -> Result<(), Error> {
        let mut names: BTreeSet<&str> = self.0.iter().map(|it| it.name.as_str()).collect();
        for server in &more {
            if !names.insert(&server.name) {
                return Err(
                    Invalid::new("nodes", format!("{:?} twice", server.name), "distinct names").into()
                );
            }
            check_weight(server.weight)?;
        }
        if names.len() > i32::MAX as usize {
            return Err(Invalid::new("nodes", names.len(), "fewer than 2^31 nodes").into());
        }
        self.0.extend(more);
        Ok(())
    }

    /// Removes the named servers. Returns the new index for each old index, with `None` for removed servers.
    pub fn remove(&mut self, names: &[String]) -> Result<Vec<Option<u32>>, Error> {
        let numbers: BTreeMap<&str, usize> =
            self.0.iter().enumerate().map(|(i, it)| (it.name.as_str(), i)).collect();
        let mut stays = vec![true; self.0.len()];
        for name in names {
            let number = numbers.get(name.as_str()).ok_or_else(|| self.unknown(name))?;
            if !std::mem::replace(&mut stays[*number], false) {
                return Err(Invalid::new("nodes", format!("{name:?} twice"), "distinct names").into());
            }
        }
        if stays.iter().all(|it| !it) {
            return Err(Invalid::new("nodes", "all", "to leave at least one node").into());
        }
        let mut next = 0..;
        let moved = stays.iter().map(|it| it.then(|| next.next()).flatten()).collect();
        let mut stays = stays.iter();
        self.0.retain(|_| stays.next().is_some_and(|it| *it));
        Ok(moved)
    }

    /// Sets the weight of the server at index `number`.
    pub fn reweight(&mut self, number: usize, weight: f64) -> Result<(), Error> {
        check_weight(weight)?;
        self.0[number].weight = weight;
        Ok(())
    }

    /// Removes the server at index `number`, and moves the last server to that index.
    pub fn swap_remove(&mut self, number: usize) {
        self.0.swap_remove(number);
    }

    /// Returns `true` if all servers have the same weight.
    pub fn alike(&self) -> bool {
        self.0.iter().all(|it| it.weight == self.0[0].weight)
    }

    /// Returns the memory use in bytes.
    pub fn size_bytes(&self) -> usize {
        self.0
            .iter()
            .map(|it| size_of::<Server>() + it.name.len() + it.rack.as_ref().map_or(0, String::len))
            .sum()
    }
}

fn check_weight(weight: f64) -> Result<(), Invalid> {
    if weight.is_finite() && weight > 0.0 {
        return Ok(());
    }
    Err(Invalid::new("weights", weight, "finite numbers above 0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(names: &[&str]) -> Servers {
        Servers::new(names.iter().map(|it| Server::new(*it)).collect()).unwrap()
    }

    #[test]
    fn deserialized_servers_are_validated() {
        let one = r#"{"name": "a", "weight": 1.0, "rack": null}"#;
        let read = |text: &str| serde_json::from_str::<Servers>(text);
        assert_eq!(read(&format!("[{one}]")).unwrap().len(), 1);
        assert!(read("[]").is_err() && read(&format!("[{one}, {one}]")).is_err());
        assert!(read(&format!("[{}]", one.replace("1.0", "0.0"))).is_err());
    }

    #[test]
    fn remove_renumbers_the_remaining_servers() {
        let mut servers = of(&["a", "b", "c", "d"]);
        let moved = servers.remove(&["c".into(), "a".into()]).unwrap();
        assert_eq!(moved, [None, Some(0), None, Some(1)]);
        assert_eq!(servers, of(&["b", "d"]));
    }

    #[test]
    fn bad_lists_are_refused_and_change_nothing() {
        let mut servers = of(&["a", "b"]);
        let message = |it: Result<(), Error>| it.unwrap_err().to_string();
        assert_eq!(
            message(servers.add(vec![Server::new("a")])),
            "nodes is \"a\" twice; allowed: distinct names"
        );
        for weight in [0.0, -1.0, f64::NAN, f64::INFINITY] {
            assert!(message(servers.add(vec![Server { weight, ..Server::new("c") }])).contains("above 0"));
        }
        assert_eq!(message(servers.remove(&["x".into()]).map(drop)), "no server \"x\"");
        assert!(message(servers.remove(&["a".into(), "b".into()]).map(drop)).contains("at least one"));
        assert!(message(servers.remove(&["a".into(), "a".into()]).map(drop)).contains("twice"));
        assert_eq!(servers, of(&["a", "b"]));
        assert!(Servers::new(Vec::new()).is_err());
    }
}
