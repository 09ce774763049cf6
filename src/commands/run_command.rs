//! Builds the `ackproof run` command that repeats the run of another subcommand. Reports show this
//! command, and `rerun` and `report merge` parse it.

use std::path::{Path, PathBuf};

use super::planning::worker_dirs;
use crate::host::containers::image::ImageChoice;

pub(crate) struct RunCommand(Vec<String>);

impl RunCommand {
    pub(crate) fn new(paths: &[PathBuf], workers: Option<&Path>) -> Self {
        let mut words = vec![String::from("ackproof"), String::from("run")];
        words.extend(paths.iter().map(|path| path.display().to_string()));
        Self(words).option("--workers", workers.map(worker_dirs::to_argument))
    }

    /// For a difference that only `chaos --vary` can judge.
    pub(crate) fn vary(workers: &Path) -> Self {
        let words = ["ackproof", "chaos", "--vary"].map(String::from);
        Self(words.to_vec()).option("--workers", [worker_dirs::to_argument(workers)])
    }

    /// Adds the option once for each value.
    pub(crate) fn option<T: ToString>(
        mut self,
        name: &str,
        values: impl IntoIterator<Item = T>,
    ) -> Self {
        for value in values {
            self.0.extend([name.to_owned(), value.to_string()]);
        }
        self
    }

    pub(crate) fn servers(self, pins: &[String], server_configs: &[String]) -> Self {
        self.option("--pin", pins).option("--server-config", server_configs)
    }

    pub(crate) fn flag(mut self, name: &str, is_set: bool) -> Self {
        if is_set {
            self.0.push(name.to_owned());
        }
        self
    }

    pub(crate) fn images(self, images: ImageChoice) -> Self {
        match images {
            ImageChoice::Auto => self,
            ImageChoice::Upstream => self.option("--images", ["upstream"]),
            ImageChoice::Local => self.option("--images", ["local"]),
        }
    }

    pub(crate) fn into_words(self) -> Vec<String> {
        self.0
    }
}
