//! Reads and writes real files, in the same way on all platforms.
use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

pub const PAGE: u64 = 4096;
const ZEROS: [u8; PAGE as usize] = [0; PAGE as usize];

/// Windows' `ERROR_LOCK_VIOLATION`.
const LOCKED: i32 = 33;

/// The device and the inode of a file.
pub type Identity = (u64, u64);

/// Parts of a file by their offsets. None crosses the end of a page.
pub type Pieces = BTreeMap<u64, Vec<u8>>;

type Reader = fn(&Path, Range<u64>) -> io::Result<Vec<u8>>;

/// Reads a range that another descriptor has locked on Windows. That needs a mapping, which safe Rust cannot make.
pub static READ_LOCKED: OnceLock<Reader> = OnceLock::new();

/// Returns the identity of a file and the number of its names.
#[cfg(unix)]
pub fn identify(_: &Path, metadata: &Metadata) -> io::Result<(Identity, u64)> {
    Ok(((metadata.dev(), metadata.ino()), metadata.nlink()))
}

#[cfg(windows)]
pub fn identify(path: &Path, _: &Metadata) -> io::Result<(Identity, u64)> {
    use std::os::windows::fs::OpenOptionsExt;
    // Without any access, opening conflicts with no other handle.
    let file = winapi_util::file::information(File::options().access_mode(0).open(path)?)?;
    Ok(((file.volume_serial_number(), file.file_index()), file.number_of_links()))
}

/// Returns the identity of the regular file with this name.
pub fn identity_at(path: &Path) -> Option<Identity> {
    let metadata = fs::symlink_metadata(path).ok().filter(Metadata::is_file)?;
    Some(identify(path, &metadata).ok()?.0)
}

/// Splits a range at the multiples of `unit`.
pub fn split(range: Range<u64>, unit: u64) -> impl Iterator<Item = Range<u64>> {
    let units = if range.is_empty() { 0..0 } else { range.start / unit..range.end.div_ceil(unit) };
    units.map(move |index| (index * unit).max(range.start)..((index + 1) * unit).min(range.end))
}

/// Calls `action` again with all permissions on `path`, if its owner has taken some away.
pub fn permitted<T>(path: &Path, action: impl Fn() -> io::Result<T>) -> io::Result<T> {
    action().or_else(|error| {
        if error.kind() != io::ErrorKind::PermissionDenied {
            return Err(error);
        }
        let old = fs::metadata(path)?.permissions();
        let mut all = old.clone();
        #[cfg(unix)]
        all.set_mode(0o700);
        #[cfg(windows)]
        #[allow(clippy::permissions_set_readonly_false)]
        all.set_readonly(false);
        fs::set_permissions(path, all)?;
        let result = action();
        let _ = fs::set_permissions(path, old); // the action may have removed the file
        result
    })
}

pub struct RealFile<'a> {
    pub file: File,
    path: &'a Path,
}

impl<'a> RealFile<'a> {
    pub fn reading(path: &'a Path) -> io::Result<Self> {
        permitted(path, || File::open(path)).map(|file| Self { file, path })
    }

    /// Changes a file, but not its modification time.
    pub fn edit<T>(path: &'a Path, change: impl FnOnce(&Self) -> io::Result<T>) -> io::Result<T> {
        let file = permitted(path, || File::options().read(true).write(true).open(path))?;
        let (modified, real) = (file.metadata()?.modified()?, Self { file, path });
        let result = change(&real);
        let _ = real.file.set_modified(modified); // only its owner may do that
        result
    }

    pub fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Reads a range within the file.
    pub fn read(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; range.end.saturating_sub(range.start) as usize];
        (&self.file).seek(SeekFrom::Start(range.start))?;
        match ((&self.file).read_exact(&mut bytes), READ_LOCKED.get()) {
            (Err(error), Some(read)) if error.raw_os_error() == Some(LOCKED) => read(self.path, range),
            (result, _) => result.map(|()| bytes),
        }
    }

    /// Reads the pieces of a range within the file that are not all zeros.
    pub fn read_pieces(&self, range: Range<u64>) -> io::Result<Pieces> {
        let (mut pieces, mut data) = (Pieces::new(), 0);
        for chunk in split(range.clone(), 16 * PAGE) {
            if chunk.start > data.max(range.start) {
                data = self.next_data(chunk.start);
            }
            if chunk.end <= data {
                continue;
            }
            let bytes = self.read(chunk.clone())?;
            for part in split(chunk.clone(), PAGE) {
                let piece = &bytes[(part.start - chunk.start) as usize..(part.end - chunk.start) as usize];
                if piece != &ZEROS[..piece.len()] {
                    pieces.insert(part.start, piece.into());
                }
            }
        }
        Ok(pieces)
    }

    /// Returns the end of the hole at an offset. Logs are often preallocated, and mapped files sparse.
    fn next_data(&self, offset: u64) -> u64 {
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        match nix::unistd::lseek(&self.file, offset as i64, nix::unistd::Whence::SeekData) {
            Ok(data) => return data as u64,
            Err(nix::errno::Errno::ENXIO) => return u64::MAX,
            Err(_) => {}
        }
        offset
    }

    pub fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        (&self.file).seek(SeekFrom::Start(offset))?;
        (&self.file).write_all(bytes)
    }

    pub fn write_pieces(&self, pieces: &Pieces) -> io::Result<()> {
        pieces.iter().try_for_each(|(&offset, piece)| self.write(offset, piece))
    }
}

/// Returns the bytes of a part of a page, which lies within one piece or holds zeros.
pub fn bytes_of<'a>(pieces: &'a Pieces, part: &Range<u64>) -> &'a [u8] {
    let found = pieces.range(..=part.start).next_back();
    found
        .and_then(|(offset, piece)| piece.get((part.start - offset) as usize..(part.end - offset) as usize))
        .unwrap_or(&ZEROS[..(part.end - part.start) as usize])
}

/// Gives a new file or directory the owner, the permissions and the time of an old one.
pub fn copy_metadata(old: &Metadata, path: &Path) -> io::Result<()> {
    if old.is_file() {
        permitted(path, || File::options().write(true).open(path))?.set_modified(old.modified()?)?;
    }
    #[cfg(unix)]
    let _ = std::os::unix::fs::chown(path, Some(old.uid()), Some(old.gid())); // it can differ only for root
    fs::set_permissions(path, old.permissions())
}

pub fn symlink(target: &Path, path: &Path) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(target, path);
    #[cfg(windows)]
    if path.with_file_name("").join(target).is_dir() {
        std::os::windows::fs::symlink_dir(target, path)
    } else {
        std::os::windows::fs::symlink_file(target, path)
    }
}

/// Adds the regular files below `folder` to `found`.
pub fn walk(folder: &Path, found: &mut BTreeMap<PathBuf, Identity>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            walk(&path, found);
        } else if let Some(identity) = identity_at(&path) {
            found.insert(path, identity);
        }
    }
}

/// Copies the contents of a file, and keeps its holes.
pub fn copy(source: &Path, target: &Path) -> io::Result<()> {
    let (source, target) =
        (RealFile::reading(source)?, RealFile { file: File::create(target)?, path: target });
    let size = source.size()?;
    target.file.set_len(size)?;
    let mut chunks = split(0..size, 256 * PAGE).filter(|chunk| source.next_data(chunk.start) < chunk.end);
    chunks.try_for_each(|chunk| target.write(chunk.start, &source.read(chunk)?))
}
