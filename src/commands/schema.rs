//! `ackproof schema`: the JSON Schema of each kind of YAML file, for editors and other tools.

use clap::ValueEnum;

use super::{command, service_file};
use crate::suite::reference::schema::{self, FileKind};

/// The argument of `ackproof schema`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Document {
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
    /// The options of `try` and `chaos`.
    Service,
}

impl Document {
    pub(crate) fn schema_text(self) -> String {
        match self {
            Self::Suite => text(FileKind::Suite),
            Self::Pins => text(FileKind::Pins),
            Self::Profile => text(FileKind::Profile),
            Self::Deviations => text(FileKind::Deviations),
            Self::Fragments => text(FileKind::Fragments),
            Self::Worker => text(FileKind::Worker),
            Self::Service => service_file::schema_text(&command::definition()),
        }
    }
}

/// The schema as it is printed and published.
pub(crate) fn text(kind: FileKind) -> String {
    format!("{:#}\n", schema::schema(kind))
}
