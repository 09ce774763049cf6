//! Size limits for stored documents, checked before they are parsed.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use super::{EvidenceError, evidence_error};
use crate::evidence::limits::{MAX_DOCUMENT_MIB, count_json_values};

/// A parsed value takes up to hundreds of bytes. In the files of a run, it has about 30 as text.
const MIN_BYTES_PER_VALUE: u64 = 16;
const BASE_VALUES: u64 = 500_000;
/// The paths of standard input and of process substitutions. Any other pipe may have no writer.
const STREAMS: [&str; 3] = ["/dev/stdin", "/dev/fd", "/proc/self/fd"];

/// The maximum size of a document, in MiB.
#[derive(Clone, Copy)]
pub(crate) struct SizeLimit(u64);

impl SizeLimit {
    pub(crate) const EVIDENCE: Self = Self(MAX_DOCUMENT_MIB);
    pub(crate) const REPORT: Self = Self(128);
    pub(crate) const CONFORMANCE: Self = Self(16);

    /// Reads a regular file or a stream. Rejects named pipes and devices, which can block.
    pub(crate) fn read_bytes(self, path: &Path) -> Result<Vec<u8>, EvidenceError> {
        let Self(mib) = self;
        let max_bytes = mib * 1024 * 1024;
        let metadata = path.metadata().map_err(|e| evidence_error(path, e))?;
        let size = metadata.len();
        if size > max_bytes {
            return Err(too_large(path, &format!("{size} bytes exceeds the limit of {mib} MiB")));
        }
        let is_stream = STREAMS.iter().any(|stream| path.starts_with(stream));
        if !metadata.is_file() && !is_stream {
            return Err(evidence_error(path, "not a regular file"));
        }
        // A link can lead to a kernel file, which has no size and may never end.
        let max_length = if is_stream { max_bytes + 1 } else { size };
        let file = File::open(path).map_err(|e| evidence_error(path, e))?;
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(size as usize).map_err(|e| evidence_error(path, e))?;
        file.take(max_length).read_to_end(&mut bytes).map_err(|e| evidence_error(path, e))?;
        if bytes.len() as u64 > max_bytes {
            return Err(too_large(path, &format!("the input exceeds the limit of {mib} MiB")));
        }
        Ok(bytes)
    }

    pub(crate) fn read_text(self, path: &Path) -> Result<String, EvidenceError> {
        String::from_utf8(self.read_bytes(path)?).map_err(|e| evidence_error(path, e))
    }

    /// Reads a JSON file. Rejects a text that would take far more memory to parse than a run's file
    /// of its size.
    pub(crate) fn read_json_text(self, path: &Path) -> Result<String, EvidenceError> {
        let text = self.read_text(path)?;
        let length = text.len() as u64;
        let max_values = BASE_VALUES + length / MIN_BYTES_PER_VALUE;
        // A value has at least one byte, so a short text needs no counting.
        if length > max_values && count_json_values(text.as_bytes()) > max_values {
            let limit =
                format!("{BASE_VALUES} JSON values plus one per {MIN_BYTES_PER_VALUE} bytes");
            return Err(too_large(path, &format!("it exceeds the limit of {limit}")));
        }
        Ok(text)
    }
}

fn too_large(path: &Path, problem: &str) -> EvidenceError {
    let fix = "check that this is the right file, or run fewer cells";
    evidence_error(path, format!("too large: {problem}; {fix}"))
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;

    use super::*;

    #[test]
    fn the_limit_is_inclusive_and_applies_to_streams() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (size, fits) in [(1_048_576, true), (1_048_577, false)] {
            file.as_file().set_len(size).expect("resized");
            assert_eq!(SizeLimit(1).read_bytes(file.path()).is_ok(), fits);
        }
        let zeros = File::open("/dev/zero").expect("a device");
        let stream = format!("/dev/fd/{}", zeros.as_raw_fd());
        let endless = SizeLimit(1).read_bytes(Path::new(&stream)).expect_err("refused");
        assert!(endless.to_string().contains("limit of 1 MiB"), "{endless}");
    }
}
