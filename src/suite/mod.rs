//! The suite language. `load` parses YAML files into typed values with source positions, and
//! `validate` checks their references and logic. Both report all problems of all files at once.

pub(crate) mod definition;
pub(crate) mod loading;
pub(crate) mod reference;
pub(crate) mod validation;

use definition::model::{Scenario, SuiteFile};
use definition::pins::{PinsFile, ProfileFile};
pub(crate) use loading::discover::nearest_pins;
pub(crate) use loading::load::{load, load_source, load_texts, load_with_notes, read_text};
pub(crate) use loading::option_values::respell_options;
pub(crate) use loading::partial::KnownFolder;
pub use loading::problem::Problem;
use loading::source::SourceFile;
use sha2::{Digest, Sha256};
pub use validation::validate::validate;
pub(crate) use validation::validate::validate_expiry_dates;

use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::deviations::DeviationsFile;
use crate::suite::definition::manifest::WorkerManifest;

/// A file that was parsed according to its `kind`, with its source for locating problems.
#[derive(Debug, Clone)]
pub struct ParsedFile<T> {
    pub source: SourceFile,
    pub file: T,
}

/// The text of a fragments file. Its fragments are parsed as part of the suites that use them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FragmentsText {
    /// The name in the suite hash: the path below the given directory, separated by `/`.
    pub relative: String,
    pub text: String,
}

/// All files under the given paths, in the order of their paths.
#[derive(Debug, Clone, Default)]
pub struct LoadedFiles {
    pub suites: Vec<ParsedFile<SuiteFile>>,
    pub pins: Vec<ParsedFile<PinsFile>>,
    pub profiles: Vec<ParsedFile<ProfileFile>>,
    pub deviations: Vec<ParsedFile<DeviationsFile>>,
    pub manifests: Vec<ParsedFile<WorkerManifest>>,
    /// The files that suites include.
    pub fragments: Vec<FragmentsText>,
    /// The client libraries of all known workers, including those that are not selected.
    pub libraries: ClientLibraries,
    /// The number of files, including those that could not be parsed.
    pub files: usize,
    /// The problems found while loading. `validate` finds the rest.
    pub problems: Vec<Problem>,
}

impl LoadedFiles {
    /// Every scenario with its file and its index in that file.
    pub fn scenarios(&self) -> impl Iterator<Item = (&ParsedFile<SuiteFile>, usize, &Scenario)> {
        self.suites.iter().flat_map(|suite| {
            let scenarios = suite.file.scenarios.iter().enumerate();
            scenarios.map(move |(index, scenario)| (suite, index, &scenario.value))
        })
    }

    /// Every file that was parsed, of any kind.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &SourceFile> {
        self.hashed_sources().chain(self.manifests.iter().map(|parsed| &parsed.source))
    }

    fn hashed_sources(&self) -> impl Iterator<Item = &SourceFile> {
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
        hash_texts(sources.chain(fragments))
    }
}

/// Each file is given as its relative path and its text.
fn hash_texts<'a>(files: impl Iterator<Item = [&'a String; 2]>) -> String {
    let mut files: Vec<[&String; 2]> = files.collect();
    files.sort();
    let mut hash = Sha256::new();
    for part in files.into_iter().flatten() {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part.as_bytes());
    }
    hex::encode(hash.finalize())
}

/// A scenario's full id: `property/scenario`.
pub(crate) fn scenario_id(suite: &SuiteFile, scenario: &Scenario) -> String {
    format!("{}/{}", suite.property.value, scenario.id.value)
}
