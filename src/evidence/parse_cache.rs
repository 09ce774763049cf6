//! Remembers small histories that were parsed, because every scenario of a service is compared with
//! the same fault-free runs. An entry is found by the file's whole content, so it is never stale.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use parking_lot::Mutex;

use super::history::{History, HistoryError};
use super::limits::checked_file_size;
use super::store::is_compressed;

const MAX_FILE_BYTES: u64 = 512 * 1024;
/// Enough for the fault-free runs of `try`. A parsed history is several times larger than its file.
const MAX_TOTAL_BYTES: usize = 3 * 1024 * 1024;

/// The most recently used entry comes first.
pub(super) struct ParseCache(Mutex<VecDeque<Entry>>);

struct Entry {
    content: Vec<u8>,
    history: History,
}

impl ParseCache {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(VecDeque::new()))
    }

    /// Every call on one cache must have the same `parse`.
    pub(super) fn read(
        &self,
        path: &Path,
        parse: fn(&Path) -> Result<History, HistoryError>,
    ) -> Result<History, HistoryError> {
        let Some(content) = small_content(path) else { return parse(path) };
        if let Some(history) = self.find(&content) {
            return Ok(history);
        }
        let history = parse(path)?;
        // Its unit may have been writing it meanwhile.
        if small_content(path).as_ref() == Some(&content) {
            self.insert(Entry { content, history: history.clone() });
        }
        Ok(history)
    }

    fn find(&self, content: &[u8]) -> Option<History> {
        let mut entries = self.0.lock();
        let position = entries.iter().position(|entry| entry.content == content)?;
        let entry = entries.remove(position)?;
        let history = entry.history.clone();
        entries.push_front(entry);
        Some(history)
    }

    fn insert(&self, entry: Entry) {
        let mut entries = self.0.lock();
        entries.push_front(entry);
        let mut total_bytes = 0;
        entries.retain(|entry| {
            total_bytes += entry.content.len();
            total_bytes <= MAX_TOTAL_BYTES
        });
    }
}

fn small_content(path: &Path) -> Option<Vec<u8>> {
    let size = checked_file_size(path).ok()?;
    if size > MAX_FILE_BYTES || is_compressed(path) {
        return None;
    }
    let mut content = Vec::with_capacity(size as usize + 1);
    File::open(path).ok()?.take(size + 1).read_to_end(&mut content).ok()?;
    (content.len() as u64 == size).then_some(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_parsed_again_only_if_its_content_has_changed() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("unit.ndjson");
        let cache = ParseCache::new();
        let is_cached = || cache.read(&path, |_| Err(HistoryError::NotSealed)).is_ok();
        std::fs::write(&path, "one").expect("written");
        assert!(!is_cached());
        cache.read(&path, |_| Ok(History::default())).expect("parsed");
        assert!(is_cached());
        std::fs::write(&path, "two").expect("written");
        assert!(!is_cached());
    }
}
