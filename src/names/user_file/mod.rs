//! Reads a file that a user names or writes, within the size limit of its kind, and decodes it.
//! The fuzzers include this module, so it uses nothing else of the crate.

mod encoding;
mod kind;
#[cfg(test)]
mod tests;

use std::fs::{File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;

use parking_lot::Mutex;

pub(crate) use self::encoding::{DecodeError, decode};
pub(crate) use self::kind::FileKind;

/// The time for a pipe to end. A consumer that follows its topic never closes it.
const PIPE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {problem}", .path.display())]
pub(crate) struct ReadError {
    path: PathBuf,
    /// Enough for a caller whose own message names the file.
    pub(crate) problem: ReadProblem,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadProblem {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("it is a directory: name a file")]
    Directory,
    #[error("it is a pipe or a device, not a regular file: save its content to a file")]
    NotRegular,
    #[error("it is larger than {}, the limit for {}: {}", .0.describe_limit(), .0.name, .0.fix)]
    TooLarge(FileKind),
    #[error("the pipe is empty: check the command that writes to it")]
    EmptyPipe,
    #[error("the pipe is still open after {} s: save its content to a file", .0.as_secs())]
    OpenPipe(Duration),
    #[error(transparent)]
    Undecodable(#[from] DecodeError),
}

impl ReadProblem {
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::NotFound)
    }
}

pub(crate) fn read_text(path: &Path, kind: FileKind) -> Result<String, ReadError> {
    let bytes = read_bytes(path, kind)?;
    let text = decode(&bytes)
        .map_err(|error| ReadError { path: path.to_owned(), problem: error.into() })?;
    Ok(if kind.unifies_line_breaks { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// For a file that can be binary or compressed. [`decode`] then gives its text.
pub(crate) fn read_bytes(path: &Path, kind: FileKind) -> Result<Vec<u8>, ReadError> {
    read(path, kind, PIPE_TIMEOUT).map_err(|problem| ReadError { path: path.to_owned(), problem })
}

fn read(path: &Path, kind: FileKind, pipe_timeout: Duration) -> Result<Vec<u8>, ReadProblem> {
    let metadata = path.metadata()?;
    if metadata.is_dir() {
        return Err(ReadProblem::Directory);
    }
    if kind.can_be_pipe && is_anonymous_pipe(path, &metadata) {
        return read_pipe(path, metadata.ino(), kind, pipe_timeout);
    }
    if !metadata.is_file() {
        return Err(ReadProblem::NotRegular);
    }
    if metadata.len() > kind.max_bytes {
        return Err(ReadProblem::TooLarge(kind));
    }
    read_within_limit(File::open(path)?, kind, metadata.len())
}

/// Whether it comes from `|` or `<(…)`. Opening a named pipe would wait for a writer.
fn is_anonymous_pipe(path: &Path, metadata: &Metadata) -> bool {
    metadata.file_type().is_fifo() && path.canonicalize().is_err()
}

/// Keeps the content, because a pipe gives it only once, and a later stage can ask again.
fn read_pipe(
    path: &Path,
    inode: u64,
    kind: FileKind,
    timeout: Duration,
) -> Result<Vec<u8>, ReadProblem> {
    static CONTENTS: Mutex<Vec<(u64, FileKind, Vec<u8>)>> = Mutex::new(Vec::new());
    let mut contents = CONTENTS.lock();
    let earlier = contents
        .iter()
        .find(|(read_inode, read_kind, _)| (*read_inode, *read_kind) == (inode, kind));
    if let Some((.., bytes)) = earlier {
        return Ok(bytes.clone());
    }
    let (sender, receiver) = mpsc::channel();
    let pipe = File::open(path)?;
    std::thread::Builder::new().spawn(move || {
        // After the timeout, the result has no receiver.
        let _ = sender.send(read_within_limit(pipe, kind, 0));
    })?;
    let bytes = receiver.recv_timeout(timeout).unwrap_or(Err(ReadProblem::OpenPipe(timeout)))?;
    if bytes.is_empty() {
        return Err(ReadProblem::EmptyPipe);
    }
    contents.push((inode, kind, bytes.clone()));
    Ok(bytes)
}

/// `size` is only a hint: pipes and kernel files report none, and a file can grow.
fn read_within_limit(file: File, kind: FileKind, size: u64) -> Result<Vec<u8>, ReadProblem> {
    let mut bytes = Vec::with_capacity(size as usize);
    file.take(kind.max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > kind.max_bytes {
        return Err(ReadProblem::TooLarge(kind));
    }
    Ok(bytes)
}

/// The path without symbolic links, or the path itself if it cannot be resolved.
pub(crate) fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}
