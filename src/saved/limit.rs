//! Size limits for stored documents, checked before they are parsed.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use super::{EvidenceError, evidence_error};

/// The maximum size of a document, in MiB.
#[derive(Clone, Copy)]
pub(crate) struct SizeLimit(u64);

impl SizeLimit {
    pub(crate) const EVIDENCE: Self = Self(1024);
    #[cfg(feature = "servers")]
    pub(crate) const REPORT: Self = Self(128);
    #[cfg(feature = "servers")]
    pub(crate) const CONFORMANCE: Self = Self(16);

    /// Reads a file or a stream, such as the output of a process substitution.
    pub(crate) fn read_bytes(self, path: &Path) -> Result<Vec<u8>, EvidenceError> {
        let Self(mib) = self;
        let too_large = |size: &str| {
            let fix = "check that this is the right file, or run fewer cells";
            evidence_error(path, format!("too large: {size} exceeds the limit of {mib} MiB; {fix}"))
        };
        let max_bytes = mib * 1024 * 1024;
        let file = File::open(path).map_err(|e| evidence_error(path, e))?;
        let size = file.metadata().map_err(|e| evidence_error(path, e))?.len();
        if size > max_bytes {
            return Err(too_large(&format!("{size} bytes")));
        }
        let mut bytes = Vec::new();
        file.take(max_bytes + 1).read_to_end(&mut bytes).map_err(|e| evidence_error(path, e))?;
        if bytes.len() as u64 > max_bytes { Err(too_large("the input")) } else { Ok(bytes) }
    }

    pub(crate) fn read_text(self, path: &Path) -> Result<String, EvidenceError> {
        String::from_utf8(self.read_bytes(path)?).map_err(|e| evidence_error(path, e))
    }

    /// Reads text, but rejects pipes and devices, which can block.
    pub(crate) fn read_regular_file(self, path: &Path) -> Result<String, EvidenceError> {
        if path.exists() && !path.is_file() {
            return Err(evidence_error(path, "not a regular file"));
        }
        self.read_text(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_inclusive_and_applies_to_streams() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (size, fits) in [(1_048_576, true), (1_048_577, false)] {
            file.as_file().set_len(size).expect("resized");
            assert_eq!(SizeLimit(1).read_bytes(file.path()).is_ok(), fits);
        }
        let endless = SizeLimit(1).read_bytes(Path::new("/dev/zero")).expect_err("refused");
        assert!(endless.to_string().contains("limit of 1 MiB"), "{endless}");
    }
}
