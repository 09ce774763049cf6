//! `ackproof schema`: the JSON Schema of each kind of YAML file, for editors and other tools.

use clap::ValueEnum;
use clap::builder::PossibleValue;

use super::{command, service_file};
use crate::suite::reference::schema::{self, FileKind};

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

/// The argument of `ackproof schema`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Document {
    SuiteLanguage(Kind),
    Service,
}

impl ValueEnum for Document {
    fn value_variants<'a>() -> &'a [Self] {
        &[
            Self::SuiteLanguage(Kind::Suite),
            Self::SuiteLanguage(Kind::Pins),
            Self::SuiteLanguage(Kind::Profile),
            Self::SuiteLanguage(Kind::Deviations),
            Self::SuiteLanguage(Kind::Fragments),
            Self::SuiteLanguage(Kind::Worker),
            Self::Service,
        ]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        match self {
            Self::SuiteLanguage(kind) => kind.to_possible_value(),
            Self::Service => {
                Some(PossibleValue::new("service").help("The options of `try` and `chaos`"))
            }
        }
    }
}

impl Document {
    pub(crate) fn schema_text(self) -> String {
        match self {
            Self::SuiteLanguage(kind) => text(kind.into()),
            Self::Service => service_file::schema_text(&command::definition()),
        }
    }
}

/// The schema as it is printed and published.
pub(crate) fn text(kind: FileKind) -> String {
    format!("{:#}\n", schema::schema(kind))
}
