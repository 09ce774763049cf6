//! `ackproof schema`: the JSON Schema of each kind of YAML file, for editors and other tools.

use clap::ValueEnum;

use crate::suite::schema::{self, FileKind};

/// The command-line values of [`FileKind`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// Scenarios that test one property.
    Suite,
    /// Server and client version sets.
    Pins,
    /// A named selection of scenarios.
    Profile,
    /// Known broker and client deviations.
    Deviations,
    /// Reusable fragments that suites include.
    Fragments,
    /// A worker's manifest.
    Worker,
}

impl From<Kind> for FileKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Suite => Self::Suite,
            Kind::Pins => Self::Pins,
            Kind::Profile => Self::Profile,
            Kind::Deviations => Self::Deviations,
            Kind::Fragments => Self::Fragments,
            Kind::Worker => Self::Worker,
        }
    }
}

/// The schema as it is printed and published.
pub fn text(kind: FileKind) -> String {
    format!("{:#}\n", schema::schema(kind))
}
