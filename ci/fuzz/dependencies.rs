//! Fuzzes the parsers of dependency files. An input fails if it panics, or gives a version that is
//! not spelled as in pins.

mod chance;
#[allow(dead_code, unused_imports)]
#[path = "../../src/dependencies/formats/mod.rs"]
mod formats;
mod harness;
#[allow(dead_code)]
#[path = "../../src/names/release.rs"]
mod release;
#[path = "../../src/dependencies/tests/samples.rs"]
mod samples;

/// The paths under which `formats` finds these in the library.
mod names {

    pub(crate) use crate::release;
}

use std::path::Path;
use std::process::ExitCode;

use chance::Rng;
use formats::Format;
use formats::jvm::{Pom, parse_trees};

const INSERTIONS: &str =
    "{ } [ ] ( ) < > </ \" \\ , : ; . - = == => @ # / // * + %2 & \n \r \t é 99999999999999999999";
/// Each text is also read as these, which have no sample.
const OTHER_FILES: [&str; 5] =
    ["Cargo.toml", "package.json", "yarn.lock", "build.gradle", "requirements.txt"];

fn main() -> ExitCode {
    harness::run("dependencies", check_input)
}

fn check_input(rng: &mut Rng) {
    let &(name, sample) = rng.choose(&samples::FILES);
    let text = mutated(rng, sample);
    let mut entries = Vec::new();
    for name in [name, *rng.choose(&OTHER_FILES)] {
        let format = Format::of(Path::new(name)).expect("a dependency file");
        entries.extend(format.parse(&text).unwrap_or_default().entries);
    }
    let _ = Pom::parse(&mutated(rng, samples::POM));
    for tree in parse_trees(&mutated(rng, samples::MAVEN_TREES)) {
        entries.extend(tree.entries);
    }
    for version in entries.into_iter().filter_map(|entry| entry.version.ok()) {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
        assert!(version.starts_with(|c: char| c.is_ascii_digit()), "{version}");
        assert!(version.chars().all(is_allowed), "{version}");
    }
}

/// Inserts syntax, or deletes or repeats bytes.
fn mutated(rng: &mut Rng, original: &str) -> String {
    let insertions: Vec<&str> = INSERTIONS.split(' ').collect();
    let mut bytes = original.as_bytes().to_vec();
    for _ in 0..=rng.below(4) {
        let offset = rng.below(bytes.len());
        let end = bytes.len().min(offset + rng.below(40));
        let (range, replacement) = match rng.below(4) {
            0 => (offset..end, Vec::new()),
            1 => (offset..offset, bytes[offset..end].to_vec()),
            _ => (offset..offset, rng.choose(&insertions).as_bytes().to_vec()),
        };
        bytes.splice(range, replacement);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
