//! Gives `try` and `chaos` the servers of the repository's pins file. They are saved beside the
//! generated suite as plain versions, so that `ackproof run` repeats the run after a later bump.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::{Workspace, default_pins};
use crate::commands::option_error::OptionError;
use crate::commands::planning::defaults::DEFAULT_SET;
use crate::commands::planning::followed_pins;
use crate::commands::runner::pins_lock;
use crate::commands::stderr;
use crate::names::ServerKind;
use crate::plan::Request;
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::{self, LoadedFiles, Problem};

#[derive(Debug, Clone)]
pub(crate) struct RepositoryPins {
    file: PathBuf,
    /// A pins file with one set, which has a version for every server.
    pub(super) text: String,
}

impl Workspace {
    pub(crate) fn with_repository_pins(self) -> Result<Self, OptionError> {
        let repository_pins = self.nearest_pins(Path::new("."), self.request().overrides)?;
        Ok(Self { repository_pins, ..self })
    }

    /// The pins in or above a directory. A server in `overrides` need not be resolved.
    pub(crate) fn nearest_pins(
        &self,
        directory: &Path,
        overrides: Vec<String>,
    ) -> Result<Option<RepositoryPins>, OptionError> {
        let own_file = self.pins_file().canonicalize().ok();
        let nearest = suite::nearest_pins(directory).filter(|file| Some(file) != own_file.as_ref());
        let Some(file) = nearest else { return Ok(None) };
        let working_dir = std::env::current_dir().unwrap_or_default();
        let file = file.strip_prefix(working_dir).unwrap_or(&file);
        RepositoryPins::read(file, overrides).map(Some).map_err(OptionError::Pins)
    }
}

impl RepositoryPins {
    fn read(file: &Path, overrides: Vec<String>) -> Result<Self, Vec<Problem>> {
        let mut loaded = suite::load(&[file]);
        let set = chosen_set(&loaded, file);
        if let Some(name) = &set {
            stderr::message(&format!("using the servers of `{name}` in {}", file.display()));
            let request = Request { sets: vec![name.clone()], overrides, ..Request::default() };
            followed_pins::resolve_for(&mut loaded, &request);
        }
        fail_on_errors(suite::validate(&loaded))?;
        let mut servers = default_servers();
        servers.extend(set.map(|name| servers_of(&loaded, &name)).unwrap_or_default());
        let mut text = format!("kind: pins\nsets:\n  {DEFAULT_SET}: {}\n", json!(servers));
        let documents = || loaded.pins.iter().map(|read| &read.file);
        let images = Vec::from_iter(documents().flat_map(|pins| &pins.images));
        if !images.is_empty() {
            text.push_str(&format!("images: {}\n", json!(images)));
        }
        let absolute = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        let configs = documents().flat_map(|pins| &pins.server_config);
        let configs = configs.map(|config| absolute.with_file_name(config).display().to_string());
        let configs = Vec::from_iter(configs);
        if !configs.is_empty() {
            text.push_str(&format!("server_config: {}\n", json!(configs)));
        }
        Ok(Self { file: file.to_owned(), text })
    }

    pub(crate) fn lock_file(&self) -> PathBuf {
        self.file.with_file_name(pins_lock::FILE_NAME)
    }
}

/// The versions of the built-in set `current`.
pub(crate) fn default_servers() -> BTreeMap<ServerKind, String> {
    servers_of(&suite::load_texts(&[("pins.yaml", default_pins())]), DEFAULT_SET)
}

fn servers_of(loaded: &LoadedFiles, name: &str) -> BTreeMap<ServerKind, String> {
    let sets = loaded.pins.iter().filter_map(|read| read.file.sets.get(name));
    sets.flatten().map(|(server, pin)| (*server, pin.value.clone())).collect()
}

/// A service runs on one set: `current`, or the only one.
fn chosen_set(loaded: &LoadedFiles, file: &Path) -> Option<String> {
    let names = Vec::from_iter(loaded.pins.iter().flat_map(|read| read.file.sets.keys()));
    match names.as_slice() {
        [] => None,
        [only] => Some((*only).clone()),
        _ if names.iter().any(|name| *name == DEFAULT_SET) => Some(DEFAULT_SET.to_owned()),
        _ => {
            stderr::warn_once(&format!(
                "using the built-in server versions, because {} has several sets; name one \
                 `{DEFAULT_SET}`",
                file.display()
            ));
            None
        }
    }
}
