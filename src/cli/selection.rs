//! The options that choose cells, shared by the subcommands that plan suites.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::defaults::Suites;
use super::manner::one_or_more;
use super::select::{self, Selected};
use crate::env::image::ImageChoice;
use crate::plan::{Request, Subjects};
use crate::suite::Problem;

#[derive(Debug, Clone, Args)]
pub(super) struct Selection {
    /// Load suites from these files or directories. Defaults to ./suites, then ./pins.yaml, then
    /// the built-in suites. Pins without any suite apply to the built-in suites.
    paths: Vec<PathBuf>,
    /// Use a built-in worker (rust, java, python, go, node or all), or a directory that has a
    /// worker.yaml or subdirectories that do. Defaults to rust, or to all in an ackproof
    /// checkout or with ACKPROOF_ROOT.
    #[arg(long, env = select::WORKERS_VARIABLE, value_parser = select::in_checkout())]
    pub(super) workers: Option<PathBuf>,
    /// Select the scenarios of this profile.
    #[arg(long)]
    profile: Option<String>,
    /// Use this set of server versions from pins.yaml. Can be repeated.
    #[arg(long = "set", value_delimiter = ',')]
    sets: Vec<String>,
    /// Use this set of client library versions from pins.yaml with each server set. Can be
    /// repeated. Defaults to the versions in each worker's manifest.
    #[arg(long, value_delimiter = ',')]
    clients: Vec<String>,
    /// Publish with this client library in every cell for its broker, regardless of the consumer.
    #[arg(long, value_name = "LIBRARY")]
    producer: Option<String>,
    /// Override a server or client library version in every set, for example `kafka=4.4.0`. Can be
    /// repeated for different names.
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pub(super) pins: Vec<String>,
    /// Select cells that match an expression. Combine `id(GLOB)`, `property(GLOB)`, `clause(GLOB)`,
    /// `broker(GLOB)`, `client(GLOB)`, `level(GLOB)`, `all()` and `none()` with `and`, `or`, `not`
    /// and parentheses. If repeated, a cell must match at least one expression.
    #[arg(long = "filter", value_name = "EXPRESSION")]
    filters: Vec<String>,
    /// Select shard I of N, for example `2/5`. A cell's shard depends only on its id.
    #[arg(long, value_name = "I/N")]
    shard: Option<String>,
    /// Skip cells that need this language, toolchain, worker or broker, and report the profile as
    /// partial. Can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    without: Vec<String>,
    /// Run each negative control as a cell of its own. All of them are expected to fail.
    #[arg(long)]
    only_controls: bool,
}

/// Planning options that `images` does not take.
#[derive(Debug, Args)]
pub(super) struct Chance {
    /// Set the seed for payloads and all other generated values.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Run each cell N times. Each repetition is a separate cell with its own seed.
    #[arg(long, value_name = "N", default_value = "1", value_parser = one_or_more::<NonZeroU32>)]
    repeat: NonZeroU32,
    /// Use the existing Kafka or Pulsar cluster that this file describes, and start no broker.
    #[arg(long, value_name = "FILE")]
    cluster: Option<String>,
}

impl Chance {
    pub(super) const NONE: Self = Self { seed: 1, repeat: NonZeroU32::MIN, cluster: None };
}

impl Selection {
    /// The plan, and the path of its `pins.lock`.
    pub(super) fn select(&self, chance: &Chance) -> Result<(Selected, PathBuf), Vec<Problem>> {
        let suites = self.suites();
        Ok((self.plan(&suites, chance)?, suites.lock_file()))
    }

    pub(super) fn suites(&self) -> Suites {
        Suites::load(&self.paths, self.workers.as_deref())
    }

    pub(super) fn plan(&self, suites: &Suites, chance: &Chance) -> Result<Selected, Vec<Problem>> {
        let selected = self.plan_unchecked(suites, chance)?;
        self.check_pins(suites, chance, &selected)?;
        Ok(selected)
    }

    /// Reports the pins that the final selection does not use.
    pub(super) fn check_pins(
        &self,
        suites: &Suites,
        chance: &Chance,
        selected: &Selected,
    ) -> Result<(), Vec<Problem>> {
        super::unused_pins::check(&suites.loaded, &self.request(chance), selected)
    }

    /// For callers that narrow the plan further, and then call [`Self::check_pins`].
    pub(super) fn plan_unchecked(
        &self,
        suites: &Suites,
        chance: &Chance,
    ) -> Result<Selected, Vec<Problem>> {
        let (file, request) = (chance.cluster.as_deref(), self.request(chance));
        super::cluster::select(file, request, |own| suites.select(self.workers.as_deref(), own))
    }

    /// The `run` command for these cells of the selection.
    pub(super) fn run_command(&self, chance: &Chance, cells: &BTreeSet<String>) -> Vec<String> {
        let mut words = vec![String::from("ackproof"), String::from("run")];
        words.extend(self.paths.iter().map(|path| path.display().to_string()));
        for (option, values) in [
            ("--workers", Vec::from_iter(self.workers.as_deref().map(select::worker_argument))),
            ("--profile", Vec::from_iter(self.profile.clone())),
            ("--set", self.sets.clone()),
            ("--clients", self.clients.clone()),
            ("--producer", Vec::from_iter(self.producer.clone())),
            ("--pin", self.pins.clone()),
            ("--cluster", Vec::from_iter(chance.cluster.clone())),
            ("--seed", vec![chance.seed.to_string()]),
            ("--repeat", vec![chance.repeat.to_string()]),
            ("--filter", cells.iter().map(|id| format!("id({id})")).collect()),
        ] {
            words.extend(values.into_iter().flat_map(|value| [option.to_owned(), value]));
        }
        words.extend(self.only_controls.then(|| String::from("--only-controls")));
        words
    }

    fn request(&self, chance: &Chance) -> Request {
        Request {
            profile: self.profile.clone(),
            sets: self.sets.clone(),
            clients: self.clients.clone(),
            producer: self.producer.clone(),
            overrides: self.pins.clone(),
            filters: self.filters.clone(),
            subjects: if self.only_controls { Subjects::OnlyControls } else { Subjects::Scenarios },
            seed: chance.seed,
            repeat: chance.repeat,
            shard: self.shard.clone(),
            without: self.without.clone(),
            ..Request::default()
        }
    }
}

/// `--images` for a recorded command, unless it has its default.
pub(super) fn image_words(images: ImageChoice) -> Vec<String> {
    let value = images.to_possible_value().filter(|_| images != ImageChoice::Auto);
    value.iter().flat_map(|value| ["--images", value.get_name()]).map(str::to_owned).collect()
}
