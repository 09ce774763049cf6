//! Lists the files of a schema, and decompresses and decodes those that contain SQL.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::{Problem, pattern};
use crate::names::user_file::{self, FileKind, ReadProblem};

const MAX_FOLDER_DEPTH: usize = 8;
/// For all SQL files together, after decompression.
const MAX_BYTES: usize = FileKind::SQL.max_bytes as usize;
/// Enough to get past a licence comment.
const HEAD_BYTES: u64 = 16 * 1024;
const SQL_FILE: &str = r"(?i)\.sql(?:\.(?:gz|zst|lz4|xz|bz2))?$";
const TAR_MAGIC_OFFSET: usize = 257;
/// The encodings of `pg_dump` that `decode` reads correctly.
const DECODED_ENCODINGS: [&str; 4] = ["UTF8", "SQL_ASCII", "LATIN1", "WIN1252"];

#[derive(Default)]
pub(super) struct Folder {
    pub(super) root: PathBuf,
    /// Whether the user named one file in `root`.
    pub(super) is_single_file: bool,
    /// Sorted by path.
    pub(super) sql_files: Vec<SqlFile>,
    pub(super) other_paths: Vec<String>,
    /// The error for each compressed file that cannot be read.
    pub(super) read_errors: Vec<Problem>,
}

pub(super) struct SqlFile {
    /// Relative to the folder.
    pub(super) path: String,
    pub(super) text: String,
}

impl Folder {
    pub(super) fn read(path: &Path) -> Result<Self, Problem> {
        if !path.is_dir() {
            let text = read_text(path, MAX_BYTES)?;
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            return Ok(Self {
                root: path.parent().unwrap_or(path).to_owned(),
                is_single_file: true,
                sql_files: vec![SqlFile { path: name, text }],
                ..Self::default()
            });
        }
        if path.join("toc.dat").is_file() {
            return Err(Problem::Archive { format: "directory", path: path.display().to_string() });
        }
        let mut paths = Vec::new();
        list_files(path, "", &mut paths)?;
        paths.sort();
        let (sql_paths, other_paths): (Vec<String>, Vec<String>) =
            paths.into_iter().partition(|name| pattern(SQL_FILE).is_match(name));
        let mut folder = Self { root: path.to_owned(), other_paths, ..Self::default() };
        let mut bytes_left = MAX_BYTES;
        let has_uncompressed = sql_paths.iter().any(|name| !is_compressed(name));
        for name in sql_paths {
            match read_text(&path.join(&name), bytes_left).map_err(|e| e.in_file(&name)) {
                Ok(text) => {
                    bytes_left = bytes_left.saturating_sub(text.len());
                    folder.sql_files.push(SqlFile { path: name, text });
                }
                // It may be a backup beside the schema.
                Err(error) if has_uncompressed && is_compressed(&name) => {
                    folder.read_errors.push(error)
                }
                Err(error) => return Err(error),
            }
        }
        Ok(folder)
    }

    pub(super) fn find(&self, path: &str) -> Option<&SqlFile> {
        self.sql_files.iter().find(|file| file.path == path)
    }

    /// The text of a manifest or configuration file.
    pub(super) fn read_other(&self, path: &str) -> Result<String, Problem> {
        read_text(&self.root.join(path), MAX_BYTES).map_err(|e| e.in_file(path))
    }

    /// The start of a file, which is empty if the file cannot be read.
    pub(super) fn read_head(&self, path: &str) -> String {
        let mut head = Vec::new();
        let path = self.root.join(path);
        if path.is_file()
            && let Ok(file) = File::open(path)
        {
            let _ = file.take(HEAD_BYTES).read_to_end(&mut head);
        }
        String::from_utf8_lossy(&head).into_owned()
    }
}

impl SqlFile {
    pub(super) fn name(&self) -> &str {
        file_name(&self.path)
    }

    pub(super) fn directory(&self) -> &str {
        parent(&self.path)
    }

    pub(super) fn has_comment(&self, source: &'static str) -> bool {
        comments(&self.text).any(|(_, comment)| pattern(source).is_match(comment))
    }
}

pub(super) fn is_compressed(sql_path: &str) -> bool {
    !sql_path.to_ascii_lowercase().ends_with(".sql")
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

pub(super) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The lines that contain only a comment, with their numbers. Play also accepts `#`.
pub(super) fn comments(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1_usize..).zip(text.lines().map(str::trim));
    lines.filter(|(_, line)| line.starts_with("--") || line.starts_with('#'))
}

/// `prefix` is empty or ends with a slash. Hidden files are left out: editors, macOS and Kubernetes
/// keep copies in them.
fn list_files(root: &Path, prefix: &str, paths: &mut Vec<String>) -> io::Result<()> {
    if prefix.matches('/').count() >= MAX_FOLDER_DEPTH {
        return Err(io::Error::other(format!("more than {MAX_FOLDER_DEPTH} nested folders")));
    }
    for entry in std::fs::read_dir(root.join(prefix))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        if entry.path().is_dir() {
            list_files(root, &format!("{prefix}{name}/"), paths)?;
        } else {
            paths.push(format!("{prefix}{name}"));
        }
    }
    Ok(())
}

pub(super) fn read_text(path: &Path, max_bytes: usize) -> Result<String, Problem> {
    let stored = user_file::read_bytes(path, FileKind::SQL).map_err(|error| error.problem)?;
    let decompressed = decompress(&stored, max_bytes).map_err(Problem::Decompression)?;
    let bytes = decompressed.as_deref().unwrap_or(&stored);
    if bytes.len() > max_bytes {
        return Err(ReadProblem::TooLarge(FileKind::SQL).into());
    }
    if let Some(format) = archive_format(bytes) {
        return Err(match decompressed {
            Some(_) => Problem::CompressedArchive(format),
            None => Problem::Archive { format, path: path.display().to_string() },
        });
    }
    if let Some(format) = unsupported_container(bytes) {
        return Err(Problem::UnsupportedContainer(format));
    }
    if let Some(encoding) = foreign_encoding(bytes) {
        return Err(Problem::ForeignEncoding(encoding));
    }
    user_file::decode(bytes).map_err(|error| Problem::Unreadable(error.into()))
}

fn append(reader: impl Read, bytes: &mut Vec<u8>, max_bytes: usize) -> io::Result<()> {
    let room = max_bytes.saturating_sub(bytes.len());
    reader.take(room as u64 + 1).read_to_end(bytes).map(drop)
}

/// `None` if the bytes are not compressed. It stops one byte after `max_bytes`.
fn decompress(mut stored: &[u8], max_bytes: usize) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    if stored.starts_with(b"\x1f\x8b") {
        append(flate2::read::MultiGzDecoder::new(stored), &mut bytes, max_bytes)?;
    } else if stored.starts_with(b"\x28\xb5\x2f\xfd") {
        append(zstd::Decoder::new(stored)?, &mut bytes, max_bytes)?;
    } else if stored.starts_with(b"\x04\x22\x4d\x18") {
        // This decoder stops after one frame.
        while !stored.is_empty() && bytes.len() <= max_bytes {
            append(lz4_flex::frame::FrameDecoder::new(&mut stored), &mut bytes, max_bytes)?;
        }
    } else {
        return Ok(None);
    }
    Ok(Some(bytes))
}

fn archive_format(bytes: &[u8]) -> Option<&'static str> {
    if bytes.starts_with(b"PGDMP") {
        return Some("custom");
    }
    // A tar file starts with the name of its first member.
    bytes.starts_with(b"toc.dat\0").then_some("tar")
}

fn unsupported_container(bytes: &[u8]) -> Option<&'static str> {
    let is_tar = bytes.contains(&0)
        && bytes.get(TAR_MAGIC_OFFSET..).is_some_and(|magic| magic.starts_with(b"ustar"));
    match bytes {
        [0xfd, b'7', b'z', b'X', b'Z', ..] => Some("an xz file"),
        [b'B', b'Z', b'h', ..] => Some("a bzip2 file"),
        [b'P', b'K', 3, 4, ..] => Some("a zip archive"),
        _ => is_tar.then_some("a tar archive"),
    }
}

/// The encoding that a dump declares, if decoding would garble its text.
fn foreign_encoding(bytes: &[u8]) -> Option<String> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(HEAD_BYTES as usize)]);
    let captures = pattern(r"(?m)^SET client_encoding = '([A-Z0-9_]+)';").captures(&head)?;
    let encoding = captures[1].to_owned();
    let is_readable =
        DECODED_ENCODINGS.contains(&encoding.as_str()) || std::str::from_utf8(bytes).is_ok();
    (!is_readable).then_some(encoding)
}
