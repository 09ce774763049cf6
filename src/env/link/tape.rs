//! A tape: everything that one connection said, in both directions, in the order of the link.
//! Bytes come in; a text file comes out, `>` to the server and `<` to the worker, in hexadecimal.
//! It must never be there unless `ACKPROOF_WIRE` names a folder for it, nor hold a connection up.

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use crate::names::ServerKind;
use crate::wire::Way;

/// Variable with a folder in which each connection of a worker is written down.
pub const WIRE: &str = "ACKPROOF_WIRE";

/// One connection's file.
#[derive(Debug)]
pub(super) struct Tape(Mutex<File>);

impl Tape {
    /// A tape for the n-th connection of a link, if any are wanted.
    pub fn of(server: ServerKind, link: u16, number: u64) -> Option<Self> {
        let folder = PathBuf::from(std::env::var_os(WIRE).filter(|f| !f.is_empty())?);
        let path = folder.join(format!("{server}-{link}-{number:04}.wire"));
        match File::create(&path) {
            Ok(file) => Some(Self(Mutex::new(file))),
            Err(error) => {
                tracing::warn!(%error, path = %path.display(), "cannot capture traffic");
                None
            }
        }
    }

    pub fn record(&self, way: Way, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let mut line = String::from(if way == Way::ToServer { ">" } else { "<" });
        for byte in bytes {
            let _ = write!(line, "{byte:02x}");
        }
        line.push('\n');
        let mut file = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Err(error) = file.write_all(line.as_bytes()) {
            tracing::warn!(%error, "cannot write part of a traffic capture");
        }
    }
}
