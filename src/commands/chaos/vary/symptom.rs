//! The things that can be wrong with a run. Versions are compared by each of them separately.

use std::fmt;

use crate::checks::script::{self, Anomaly, SymptomKind};

/// In the order in which they are reported.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symptom {
    /// One way to violate a promise.
    Promise(script::Symptom),
    /// Another failed check, by its name.
    Check(String),
    /// No promise forbids it. It is so usual after faults that those scripts are kept apart.
    Anomaly { has_faults: bool, anomaly: Anomaly },
    /// The run was inconclusive for a reason that can lie in the tested version.
    NoVerdict,
}

impl Symptom {
    /// Whether it fails a run by itself, without a reference.
    pub(super) fn is_violation(&self) -> bool {
        matches!(self, Self::Promise(_) | Self::Check(_))
    }

    pub(super) fn is_hang(&self) -> bool {
        matches!(self, Self::Promise(symptom) if symptom.kind == SymptomKind::NoReturn)
    }

    /// The name of its promise or check, or else of its kind. It is safe in a file name.
    pub(super) fn family(&self) -> &str {
        match self {
            Self::Promise(symptom) => symptom.promise,
            Self::Check(name) => name,
            Self::Anomaly { .. } => "anomaly",
            Self::NoVerdict => "no_verdict",
        }
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promise(symptom) => write!(f, "{symptom}"),
            Self::Anomaly { has_faults: true, anomaly } => {
                write!(f, "anomaly with faults: {anomaly}")
            }
            Self::Anomaly { has_faults: false, anomaly } => write!(f, "anomaly: {anomaly}"),
            Self::Check(_) | Self::NoVerdict => f.write_str(self.family()),
        }
    }
}
