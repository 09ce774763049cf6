//! Lists and searches the files that may belong to the drafted service.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::containers::compose::project::{Project, Service};

/// Bounds the time that a very large repository takes.
const MAX_ENTRIES: usize = 20_000;
const MAX_FILE_BYTES: u64 = 1 << 20;
const SKIPPED_FOLDERS: [&str; 9] = [
    "node_modules",
    "vendor",
    "venv",
    "target",
    "build",
    "dist",
    "ackproof-out",
    "ackproof-try",
    "ackproof-chaos",
];
const SOURCE_EXTENSIONS: [&str; 12] =
    ["py", "js", "mjs", "ts", "go", "java", "kt", "cs", "rs", "rb", "php", "properties"];

pub(super) struct Repository {
    pub(super) root: PathBuf,
    /// Relative to the root. Those in the service's build context come first, then shallow ones.
    files: Vec<String>,
}

impl Repository {
    pub(super) fn scan(root: &Path, project: &Project, service: &Service) -> Self {
        // Compose prints absolute paths, which may contain symlinks.
        let real_path = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let root = real_path(root);
        let context_of = |service: &Service| {
            service.build.as_ref().map(|build| real_path(&root.join(&build.context)))
        };
        let own_context = context_of(service);
        let mut other_contexts: Vec<PathBuf> =
            project.services.values().filter_map(context_of).collect();
        let contains_own = |context: &Path| {
            own_context.as_ref().is_some_and(|directory| directory.starts_with(context))
        };
        other_contexts.retain(|context| *context != root && !contains_own(context));

        let mut paths = list_files(&root, &other_contexts);
        paths.sort_by_key(|path| {
            own_context.as_ref().is_some_and(|directory| !path.starts_with(directory))
        });
        let relative = paths.iter().filter_map(|path| path.strip_prefix(&root).ok()?.to_str());
        let files: Vec<String> = relative.map(str::to_owned).collect();
        Self { root, files }
    }

    pub(super) fn with_extension<'a>(
        &'a self,
        extensions: &'static [&'static str],
    ) -> impl Iterator<Item = &'a str> {
        let files = self.files.iter().map(String::as_str);
        files
            .filter(move |file| file.rsplit_once('.').is_some_and(|(_, e)| extensions.contains(&e)))
    }

    /// Empty for a file that is large, unreadable or not UTF-8.
    pub(super) fn read(&self, file: &str) -> String {
        let path = self.root.join(file);
        let is_small = path.metadata().is_ok_and(|metadata| metadata.len() <= MAX_FILE_BYTES);
        if is_small { fs::read_to_string(path).unwrap_or_default() } else { String::new() }
    }

    /// The first source file that matches, and the first group of each of its matches.
    pub(super) fn search(&self, pattern: &Regex) -> Option<(&str, Vec<String>)> {
        let sources = self.with_extension(&SOURCE_EXTENSIONS);
        sources.filter(|file| !super::has_word(file, &["test", "spec"])).find_map(|file| {
            let text = self.read(file);
            let groups = pattern.captures_iter(&text).map(|captures| captures[1].to_owned());
            let found: Vec<String> = groups.collect();
            (!found.is_empty()).then_some((file, found))
        })
    }
}

/// The regular files, breadth first and without hidden ones. Symlinks are not followed.
fn list_files(root: &Path, excluded: &[PathBuf]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = VecDeque::from([root.to_owned()]);
    let mut entry_count = 0;
    while entry_count < MAX_ENTRIES
        && let Some(folder) = folders.pop_front()
    {
        let listing = fs::read_dir(folder).into_iter().flatten();
        let mut entries: Vec<fs::DirEntry> = listing.flatten().take(MAX_ENTRIES).collect();
        entries.sort_by_key(fs::DirEntry::file_name);
        entry_count += entries.len();
        for entry in entries {
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = entry.path();
            let Ok(file_type) = entry.file_type() else { continue };
            if name.starts_with('.') || excluded.contains(&path) {
                continue;
            }
            if file_type.is_file() {
                files.push(path);
            } else if file_type.is_dir() && !SKIPPED_FOLDERS.contains(&name.as_str()) {
                folders.push_back(path);
            }
        }
    }
    files
}
