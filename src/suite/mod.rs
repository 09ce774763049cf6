//! The suite language. `load` parses YAML files into typed values with source positions, and
//! `validate` checks their references and logic. Both report all problems of all files at once.

mod definition;
mod loading;
mod reference;
mod validation;

use sha2::{Digest, Sha256};

pub use crate::spec::time;
use crate::suite::deviations::DeviationsFile;
use crate::suite::library::Libraries;
use crate::suite::manifest::Manifest;
pub use definition::{
    change, control, deviations, handler, library, manifest, model, options, outbox, pins, program,
    repeat, share, versions, vocabulary, waits, workload,
};
pub(crate) use definition::{ignored_options, server_pin};
pub use loading::load::load;
pub(crate) use loading::load::open;
pub(crate) use loading::{compose, parse};
#[cfg(feature = "servers")]
pub(crate) use loading::{
    discover::nearest_pins, load::load_texts, load::load_with_notes, notation,
    option_values::respell_options,
};
pub use loading::{problem, source};
use model::{Scenario, SuiteFile};
use pins::{PinsFile, ProfileFile};
pub use problem::Problem;
pub use reference::{meanings, schema, words};
use source::Source;
pub use validate::{endless, validate};
use validation::{lint, scene, validate};
pub use validation::{machinery, rule};

/// A file that was parsed according to its `kind`, with its source for locating problems.
#[derive(Debug, Clone)]
pub struct Read<T> {
    pub source: Source,
    pub file: T,
}

/// The text of a fragments file. Its fragments are parsed as part of the suites that use them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fragments {
    /// The name in the suite hash: the path below the given directory, separated by `/`.
    pub relative: String,
    pub text: String,
}

/// All files under the given paths, in the order of their paths.
#[derive(Debug, Clone, Default)]
pub struct Loaded {
    pub suites: Vec<Read<SuiteFile>>,
    pub pins: Vec<Read<PinsFile>>,
    pub profiles: Vec<Read<ProfileFile>>,
    pub deviations: Vec<Read<DeviationsFile>>,
    pub manifests: Vec<Read<Manifest>>,
    /// The files that suites include.
    pub fragments: Vec<Fragments>,
    /// The client libraries of all known workers, including those that are not selected.
    pub libraries: Libraries,
    /// The number of files, including those that could not be parsed.
    pub files: usize,
    /// The problems found while loading. `validate` finds the rest.
    pub problems: Vec<Problem>,
}

impl Loaded {
    /// Every scenario with its file and its index in that file.
    pub fn scenarios(&self) -> impl Iterator<Item = (&Read<SuiteFile>, usize, &Scenario)> {
        self.suites.iter().flat_map(|suite| {
            let scenarios = suite.file.scenarios.iter().enumerate();
            scenarios.map(move |(index, scenario)| (suite, index, &scenario.value))
        })
    }

    /// Every file that was parsed, of any kind.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        self.hashed_sources().chain(self.manifests.iter().map(|parsed| &parsed.source))
    }

    fn hashed_sources(&self) -> impl Iterator<Item = &Source> {
        let suites = self.suites.iter().map(|parsed| &parsed.source);
        let pins = self.pins.iter().map(|parsed| &parsed.source);
        let profiles = self.profiles.iter().map(|parsed| &parsed.source);
        let deviations = self.deviations.iter().map(|parsed| &parsed.source);
        suites.chain(pins).chain(profiles).chain(deviations)
    }

    /// The SHA-256 of the paths and texts of suites, fragments, pins, profiles and deviations, in
    /// path order. Each is prefixed with its length, so that different files give different input.
    pub fn hash(&self) -> String {
        let sources = self.hashed_sources().map(|source| [&source.relative, &source.text]);
        let fragments = self.fragments.iter().map(|file| [&file.relative, &file.text]);
        let mut files: Vec<[&String; 2]> = sources.chain(fragments).collect();
        files.sort();
        let mut hash = Sha256::new();
        for part in files.into_iter().flatten() {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part.as_bytes());
        }
        hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

/// A scenario's full id: `property/scenario`.
pub fn scenario_id(suite: &SuiteFile, scenario: &Scenario) -> String {
    format!("{}/{}", suite.property.value, scenario.id.value)
}
