//! Lies: what a node says in place of its messages. Messages are data, so any part of one can be another.
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};
use serde_json::Value;

use super::fingerprint::Fingerprint;
use super::json::{self, Json};
use super::protocol::{Data, NodeId};

/// What is said in place of a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum How {
    /// The message itself: the truth.
    Truth,
    /// The message with other values, each for a field that is found by its path, such as `entries.0.term`.
    Set(BTreeMap<String, Json>),
    /// The message with one detail changed by chance (see [`slight`]).
    Slight,
    /// A message that the node has sent to the same peer before, while it lies so; until there is one, the truth.
    Replay,
    /// The message, as if another node had sent it.
    As(NodeId),
    /// What a function from outside makes of it, by its number.
    Own(u64),
}

/// A message with another value in the place that `path` leads to.
///
/// The path names fields, and places in lists by number. Variants on the way may be left out.
///
/// # Errors
/// In words, if the path leads nowhere, or such a value cannot stand there.
///
/// ```
/// use distlab_sim::{Json, lie};
/// let votes = vec![(1, Some(true)), (2, None)];
/// assert_eq!(lie::changed(&votes, "1.1", &Json(false.into())), Ok(vec![(1, Some(true)), (2, Some(false))]));
/// assert!(lie::changed(&votes, "2.1", &Json(false.into())).is_err());
/// ```
pub fn changed<T: Data>(msg: &T, path: &str, value: &Json) -> Result<T, String> {
    distlab_data::aside::with(|| {
        let mut data = json::write(msg).map_err(|error| error.to_string())?;
        let mut place = &mut data;
        for step in path.split('.') {
            place = enter(place, step)?;
        }
        *place = value.0.clone();
        json::read(&data).map_err(|error| format!("{path} cannot be {value}: {error}"))
    })
}

/// Whether messages like this one, which is the least of its kind, may have such a value there. Of what is in a list, or
/// optional, nobody knows.
pub(super) fn may_have<T: Data>(msg: &T, path: &str, value: &Json) -> bool {
    match path.split_once('.') {
        None => changed(msg, path, value).is_ok(),
        Some((first, _)) => {
            let data = distlab_data::aside::with(|| json::write(msg));
            data.is_ok_and(|mut data| enter(&mut data, first).is_ok())
        }
    }
}

/// A part of some data, passing over variants that are not named.
fn enter<'a>(data: &'a mut Value, step: &str) -> Result<&'a mut Value, String> {
    let mut whole = data;
    loop {
        match &*whole {
            Value::Object(fields) if fields.contains_key(step) => return Ok(&mut whole[step]),
            Value::Array(items) => match step.parse::<usize>().ok().filter(|at| *at < items.len()) {
                Some(at) => return Ok(&mut whole[at]),
                None => return Err(format!("no {step} here: a list of {}", items.len())),
            },
            Value::Object(fields) if fields.len() == 1 => {
                let name = fields.keys().next().cloned().unwrap_or_default();
                whole = &mut whole[&name];
            }
            Value::Object(fields) => {
                let known = fields.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
                return Err(format!("no {step} here: only {known}"));
            }
            _ => return Err(format!("no {step} here: nothing that has parts")),
        }
    }
}

/// How many slight lies are made up at most: each is a copy of the whole message.
const MOST_LIES: usize = 256;

/// How often a detail of a large message is drawn until one is found that can be another.
const MOST_DRAWS: usize = 64;

/// Every message that differs from this one in a detail: a truth value is the other one, a number one more or less, an
/// optional value is missing, a list has no last item. Of a large message only the first few hundred.
pub fn slight<T: Data>(msg: &T) -> Vec<T> {
    distlab_data::aside::with(|| json::write(msg).map(|data| all_slight(msg, &data)).unwrap_or_default())
}

/// One of the [slight lies](slight) about a message, all alike; of a large message, with any detail of it changed.
/// `below(n)` picks one of `0..n`.
pub fn one_slight<T: Data>(msg: &T, below: &mut dyn FnMut(u64) -> u64) -> Option<T> {
    distlab_data::aside::with(|| {
        let data = json::write(msg).ok()?;
        let mut details = 0;
        each_detail(&data, &mut Vec::new(), &mut |_, _| {
            details += 1;
            true
        });
        if details <= MOST_LIES as u64 {
            let mut all = all_slight(msg, &data);
            return (!all.is_empty()).then(|| all.swap_remove(below(all.len() as u64) as usize));
        }
        let mut copy = data.clone();
        (0..MOST_DRAWS).find_map(|_| {
            let (mut left, mut found) = (below(details), None);
            each_detail(&data, &mut Vec::new(), &mut |path, change| {
                if left == 0 {
                    found = changed_so(&mut copy, path, change, |it| json::read::<T>(it).ok());
                    return false;
                }
                left -= 1;
                true
            });
            found.filter(|it| it != msg)
        })
    })
}

fn all_slight<T: Data>(msg: &T, data: &Value) -> Vec<T> {
    let (mut copy, mut found, mut hashes): (_, Vec<T>, Vec<u64>) = (data.clone(), Vec::new(), Vec::new());
    each_detail(data, &mut Vec::new(), &mut |path, change| {
        if let Some(lie) = changed_so(&mut copy, path, change, |it| json::read::<T>(it).ok())
            && lie != *msg
        {
            let hash = Fingerprint::of(&lie);
            if !hashes.iter().zip(&found).any(|(known, other)| *known == hash && *other == lie) {
                hashes.push(hash);
                found.push(lie);
            }
        }
        found.len() < MOST_LIES
    });
    found
}

/// From some data to a part of it.
#[derive(Clone, Copy)]
enum Way<'a> {
    Field(&'a str),
    Item(usize),
}

/// What becomes of a detail.
enum Change {
    To(Value),
    NoLastItem,
}

/// Visits every change of a detail, with the way to it, as long as the visitor wants more; returns whether it still does.
fn each_detail<'a>(
    data: &'a Value,
    path: &mut Vec<Way<'a>>,
    visit: &mut dyn FnMut(&[Way<'a>], Change) -> bool,
) -> bool {
    let mut inside = |step: Way<'a>, part: &'a Value| {
        path.push(step);
        let goes_on = each_detail(part, path, visit);
        path.pop();
        goes_on
    };
    match data {
        Value::Bool(it) => visit(path, Change::To((!it).into())),
        Value::Number(it) => {
            let near = |by| it.as_i64().and_then(|it| it.checked_add(by)).map(Value::from);
            let mut others = [near(1), near(-1), Some(Value::Null)].into_iter().flatten();
            others.all(|it| visit(path, Change::To(it)))
        }
        Value::Array(items) => {
            items.iter().enumerate().all(|(at, item)| inside(Way::Item(at), item))
                && (items.is_empty() || visit(path, Change::NoLastItem))
        }
        Value::Object(fields) => fields.iter().all(|(name, field)| inside(Way::Field(name), field)),
        Value::Null | Value::String(_) => true,
    }
}

/// Looks at some data with a detail changed, which is as before afterwards: a copy of all would cost more than the look.
fn changed_so<R>(data: &mut Value, path: &[Way<'_>], change: Change, look: impl FnOnce(&Value) -> R) -> R {
    match change {
        Change::To(value) => {
            let before = std::mem::replace(part(data, path), value);
            let seen = look(data);
            *part(data, path) = before;
            seen
        }
        Change::NoLastItem => {
            let last = part(data, path).as_array_mut().and_then(Vec::pop);
            let seen = look(data);
            if let Some(items) = part(data, path).as_array_mut() {
                items.extend(last);
            }
            seen
        }
    }
}

fn part<'a>(data: &'a mut Value, path: &[Way<'_>]) -> &'a mut Value {
    path.iter().fold(data, |data, step| match step {
        Way::Field(name) => &mut data[*name],
        Way::Item(at) => &mut data[*at],
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Purpose, Rng};

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Msg {
        Vote { term: u64, granted: bool, by: Option<NodeId> },
        Entries(Arc<[(u64, BTreeMap<u32, u8>)]>),
        Ping,
    }

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    enum Any {
        Ours(Msg),
    }

    fn vote(term: u64, granted: bool, by: Option<u32>) -> Any {
        Any::Ours(Msg::Vote { term, granted, by: by.map(NodeId) })
    }

    #[test]
    fn a_path_passes_over_variants_and_into_lists() {
        let set = |msg: &Any, path: &str, value: Value| changed(msg, path, &Json(value));
        assert_eq!(set(&vote(3, false, None), "granted", true.into()), Ok(vote(3, true, None)));
        assert_eq!(set(&vote(3, false, None), "Ours.vote.by", 1.into()), Ok(vote(3, false, Some(1))));
        let entries = |term| Any::Ours(Msg::Entries([(1, [(7, 7)].into()), (term, [].into())].into()));
        assert_eq!(set(&entries(2), "1.0", 9.into()), Ok(entries(9)));
        for (path, value, problem) in [
            ("votes", 1.into(), "no votes here: only by, granted, term"),
            ("term", Value::from(-1), "term cannot be -1"),
            ("term.x", 1.into(), "no x here"),
        ] {
            let error = set(&vote(3, false, None), path, value).unwrap_err();
            assert!(error.starts_with(problem), "{error}");
        }
    }

    #[test]
    fn slight_lies_differ_in_one_detail_and_are_possible() {
        let lies = slight(&vote(0, false, Some(1)));
        let expected = [
            vote(0, false, Some(2)),
            vote(0, false, Some(0)),
            vote(0, false, None),
            vote(0, true, Some(1)),
            vote(1, false, Some(1)),
        ];
        assert_eq!(lies, expected);
        assert_eq!(slight(&Any::Ours(Msg::Ping)), []);
        let entries = slight(&Any::Ours(Msg::Entries([(1, [(7, 255)].into())].into())));
        assert_eq!(entries.len(), 4, "{entries:?}"); // two terms, one value, no entry
    }

    #[test]
    fn of_a_large_message_not_every_lie_is_made_up() {
        assert_eq!(slight(&vec![vec![true; 30]; 30]).len(), MOST_LIES);
    }

    #[test]
    fn a_lie_that_comes_in_two_ways_is_one() {
        let set = std::collections::BTreeSet::from([1_u8, 2]);
        let expected = [vec![2], vec![0, 2], vec![1, 3], vec![1]].map(|it| it.into_iter().collect());
        assert_eq!(slight(&set), expected);
    }

    #[test]
    fn one_lie_is_one_of_all_and_of_a_large_message_anywhere() {
        let small = vote(5, false, Some(1));
        let all = slight(&small);
        for (at, lie) in all.iter().enumerate() {
            assert_eq!(one_slight(&small, &mut |_| at as u64).as_ref(), Some(lie));
        }
        assert_eq!(one_slight(&Any::Ours(Msg::Ping), &mut |_| 0), None);
        let large: Vec<u64> = (0..10_000).collect();
        let (mut rng, mut places) = (Rng::stream(1, Purpose::Fault, 0, 0), Vec::new());
        for _ in 0..40 {
            let lie = one_slight(&large, &mut |n| rng.below(n)).unwrap();
            let place = lie.iter().zip(&large).position(|(said, true_one)| said != true_one);
            places.push(place.unwrap_or(lie.len()));
            assert!(lie.iter().zip(&large).filter(|(a, b)| a != b).count() <= 1 && lie != large);
        }
        assert!(places.iter().any(|it| *it > 5_000) && places.iter().any(|it| *it < 5_000), "{places:?}");
    }

    #[test]
    fn any_data_is_kept_in_any_format() {
        let how = How::Set([("a.b".into(), Json(serde_json::json!({"x": [1, null, "y"]})))].into());
        assert_eq!(postcard::from_bytes::<How>(&postcard::to_stdvec(&how).unwrap()).unwrap(), how);
        assert_eq!(distlab_data::read::<How>(&distlab_data::write(&how).unwrap()).unwrap(), how);
        assert_eq!(serde_json::to_string(&how).unwrap(), r#"{"set":{"a.b":{"x":[1,null,"y"]}}}"#);
    }
}
