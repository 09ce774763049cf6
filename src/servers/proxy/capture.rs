//! Captures a connection's traffic in a text file, if `ACKPROOF_WIRE` names a directory.
//! Each read is one line of hexadecimal, prefixed with `>` (to the server) or `<` (to the worker).

use std::fmt::Display;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;

use parking_lot::Mutex;

use crate::host::env::private_files;
use crate::wire::Direction;

/// The environment variable that names the directory for traffic captures.
pub(crate) const CAPTURE_DIR_VAR: &str = "ACKPROOF_WIRE";

/// One connection's capture file. Errors are only logged, so that they cannot affect the traffic.
#[derive(Debug)]
pub(super) struct TrafficCapture(Mutex<File>);

impl TrafficCapture {
    pub(crate) fn create_if_enabled(
        protocol: impl Display,
        proxy_port: u16,
        connection_number: u64,
    ) -> Option<Self> {
        let directory = std::env::var_os(CAPTURE_DIR_VAR).filter(|value| !value.is_empty())?;
        let file_name = format!("{protocol}-{proxy_port}-{connection_number:04}.wire");
        let path = PathBuf::from(directory).join(file_name);
        match private_files::create(&path) {
            Ok(file) => Some(Self(Mutex::new(file))),
            Err(error) => {
                tracing::warn!(%error, path = %path.display(), "cannot capture traffic");
                None
            }
        }
    }

    pub(crate) fn record(&self, direction: Direction, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let arrow = if direction == Direction::ToServer { '>' } else { '<' };
        let line = format!("{arrow}{}\n", hex::encode(bytes));
        let mut file = self.0.lock();
        if let Err(error) = file.write_all(line.as_bytes()) {
            tracing::warn!(%error, "cannot write part of a traffic capture");
        }
    }
}
