//! The durable count of each node's incarnations.
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// A JSON file with the number of starts by name. Protocols build unique ids from these numbers, so one must be
/// durable before its incarnation sends anything.
pub(super) struct Boots {
    path: PathBuf,
    counts: BTreeMap<String, u32>,
    has_changed: bool,
}

impl Boots {
    pub fn open(path: &Path) -> io::Result<Self> {
        let counts = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
            read => read.and_then(|it| Ok(serde_json::from_slice(&it)?)),
        };
        Ok(Self { counts: counts.map_err(|it| naming(path, &it))?, path: path.into(), has_changed: false })
    }

    pub fn get(&self, name: &str) -> u32 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    /// Raises the count of `name` to at least `count`.
    pub fn raise(&mut self, name: &str, count: u32) {
        if count > self.get(name) {
            self.counts.insert(name.to_owned(), count);
            self.has_changed = true;
        }
    }

    /// Makes all counts durable.
    pub fn sync(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.has_changed) {
            self.replace_file().map_err(|it| naming(&self.path, &it))?;
        }
        Ok(())
    }

    fn replace_file(&self) -> io::Result<()> {
        let temporary = self.path.with_extension("new");
        let mut file = File::create(&temporary)?;
        file.write_all(&serde_json::to_vec(&self.counts)?)?;
        file.sync_all()?;
        fs::rename(temporary, &self.path)?;
        File::open(self.path.with_file_name("."))?.sync_all()
    }
}

fn naming(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}
