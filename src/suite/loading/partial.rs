//! Parses only some of the suites in a folder that is known to be valid as a whole.

use std::collections::BTreeSet;
use std::path::Path;

use super::discover::{self, FoundPath, Search};
use super::load::{load_found, read_text};
use crate::suite::{FragmentsText, LoadedFiles, hash_texts};

/// The unparsed files of a folder that is laid out like the built-in suites: each suite is in a
/// subfolder with the name of its property.
pub(crate) struct KnownFolder {
    files: Vec<File>,
}

struct File {
    found: FoundPath,
    text: String,
}

impl File {
    fn is_kind(&self, kind: &str) -> bool {
        self.text.contains(&format!("\nkind: {kind}\n"))
    }

    /// `None` unless the file is a suite.
    fn property(&self) -> Option<&str> {
        let (subfolder, _) = self.found.relative.split_once('/')?;
        self.is_kind("suite").then_some(subfolder)
    }
}

impl KnownFolder {
    /// `None` unless the files have exactly this suite hash.
    pub(crate) fn read(folder: &Path, suite_hash: &str) -> Option<Self> {
        let search = discover::search(&[folder]);
        if !search.problems.is_empty() || !search.notes.is_empty() {
            return None;
        }
        let mut files = Vec::new();
        for found in search.files {
            let text = read_text(&found.path, "").ok()?;
            files.push(File { found, text });
        }
        let hash = hash_texts(files.iter().map(|file| [&file.found.relative, &file.text]));
        (hash == suite_hash).then_some(Self { files })
    }

    pub(crate) fn properties(&self) -> BTreeSet<String> {
        self.files.iter().filter_map(File::property).map(str::to_owned).collect()
    }

    /// Parses the suites of these properties, and all pins, profiles and deviations. The result has
    /// the suite hash of the whole folder.
    pub(crate) fn load(&self, properties: &BTreeSet<String>) -> LoadedFiles {
        let mut search = Search::default();
        let mut unparsed = Vec::new();
        for file in &self.files {
            let is_skipped = file.property().is_some_and(|name| !properties.contains(name));
            if is_skipped || file.is_kind("fragments") {
                let relative = file.found.relative.clone();
                unparsed.push(FragmentsText { relative, text: file.text.clone() });
            } else {
                search.files.push(file.found.clone());
            }
        }
        let (mut loaded, _) = load_found(search);
        // Like a fragments file, a skipped suite contributes only its text to the hash.
        loaded.fragments = unparsed;
        loaded.files = self.files.len();
        for deviations in &mut loaded.deviations {
            deviations.source.has_skipped_suites = true;
        }
        loaded
    }
}
