//! Reads the files that a service has in its build context and its mounts, because many services
//! keep their addresses there.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

use super::addresses::addresses_in;
use super::mounts::file_mounts;
use super::project::{Project, Service};
use super::words::{has_word, is_listed};
use crate::names::user_file::{self, FileKind};

/// These bound the time that a large repository takes. Shallow files are read first.
const MAX_ENTRIES: usize = 5000;
const MAX_FILE_BYTES: u64 = 128 << 10;
const EXTENSIONS: &str = "properties yaml yml json toml ini conf cfg config env xml sh py js mjs \
    cjs ts go java kt scala cs rs rb php exs";
const SKIPPED_FOLDERS: &str = "node_modules vendor venv target build dist obj docs k8s kubernetes \
    helm charts";
/// Files and folders that describe something other than the running service.
const SKIPPED_WORDS: &str = "compose ackproof test tests spec lock prometheus grafana nginx";

/// The ports that follow the name of each service.
pub(crate) type NamedServices = BTreeMap<String, BTreeSet<u16>>;

impl Project {
    /// Whether the configuration or the source of `client` has the address of `server`.
    pub(crate) fn is_named_in_files(&self, client: &Service, server: &Service) -> bool {
        self.named_in_files(client).contains_key(&server.name)
    }

    pub(super) fn named_in_files<'a>(&self, client: &'a Service) -> &'a NamedServices {
        client.named_in_files.get_or_init(|| {
            let mut named = NamedServices::new();
            for text in self.files_of(client).iter().filter_map(|path| read_small(path)) {
                let lines: Vec<&str> = text.lines().filter(|line| can_have_address(line)).collect();
                let text = lines.join("\n");
                for server in self.services.values() {
                    for port in addresses_in(&text, &self.host_names(server)) {
                        named.entry(server.name.clone()).or_default().extend(port);
                    }
                }
            }
            named
        })
    }

    /// The content of the host's file that is mounted at this path of the container.
    pub(super) fn mounted_text(&self, service: &Service, path: &str) -> Option<String> {
        let path = Path::new(service.working_dir.as_deref().unwrap_or("/")).join(path);
        self.mounted_paths(service).into_iter().find_map(|(target, mut source)| {
            source.extend(path.strip_prefix(target).ok()?);
            read_small(&source)
        })
    }

    /// Each path in the container, with the host's file or folder.
    fn mounted_paths(&self, service: &Service) -> Vec<(PathBuf, PathBuf)> {
        let binds = service.volumes.iter().filter(|volume| volume.kind == "bind");
        let binds = binds.map(|bind| (PathBuf::from(&bind.target), PathBuf::from(&bind.source)));
        let mounts = file_mounts(self, service).into_iter();
        let files = mounts.filter_map(|(target, source)| Some((target, source.file.clone()?)));
        binds.chain(files).collect()
    }

    fn roots_of(&self, service: &Service) -> BTreeSet<PathBuf> {
        let mut roots: BTreeSet<PathBuf> =
            self.mounted_paths(service).into_iter().map(|(_, source)| source).collect();
        if let Some(build) = &service.build {
            roots.insert(PathBuf::from(&build.context));
            roots.extend(build.dockerfile_path().and_then(|path| path.parent().map(PathBuf::from)));
        }
        roots
    }

    fn files_of(&self, service: &Service) -> Vec<PathBuf> {
        // What another service builds or mounts below a shared context is that service's.
        let all_roots: BTreeSet<PathBuf> =
            self.services.values().flat_map(|other| self.roots_of(other)).collect();
        let mut pending = VecDeque::from_iter(self.roots_of(service));
        let mut files = Vec::new();
        for _ in 0..MAX_ENTRIES {
            let Some(path) = pending.pop_front() else { break };
            if let Ok(entries) = fs::read_dir(&path) {
                let children: BTreeSet<PathBuf> =
                    entries.flatten().map(|entry| entry.path()).collect();
                pending.extend(children.difference(&all_roots).filter(|c| is_read(c)).cloned());
            } else if path.to_string_lossy().rsplit('.').next().is_some_and(is_known_extension) {
                files.push(path);
            }
        }
        files
    }
}

fn is_known_extension(extension: &str) -> bool {
    is_listed(extension, EXTENSIONS)
}

fn is_read(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_hidden = name.starts_with('.') && name != ".env";
    let is_skipped = is_listed(&name, SKIPPED_FOLDERS) || has_word(&name, SKIPPED_WORDS);
    let is_saved_run = path.join("run.json").exists();
    !is_hidden && !is_skipped && !is_saved_run && !path.is_symlink()
}

/// `image: redis:7` looks like an address.
fn can_have_address(line: &str) -> bool {
    !["#", "//", "*", "image:"].iter().any(|start| line.trim_start().starts_with(start))
}

pub(super) fn read_small(path: &Path) -> Option<String> {
    path.metadata().ok().filter(|file| file.len() <= MAX_FILE_BYTES)?;
    user_file::read_text(path, FileKind::PROJECT_FILE).ok()
}
