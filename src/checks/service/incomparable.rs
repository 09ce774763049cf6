//! The reasons why a comparison of states decides nothing. Saved reports contain their text.

use super::races::Lack;
use crate::evidence::event::decision::GiveUp;
use crate::evidence::event::table::Seed;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Incomparable {
    #[error("the service did not finish its work: {0}")]
    Unfinished(String),
    #[error("the final reads did not complete")]
    Unread,
    #[error("{0}")]
    UnusableProbe(String),
    #[error("{0}")]
    UnusableReference(String),
    #[error(transparent)]
    Witness(Lack),
    /// The run may be right or wrong, depending on what a request without a 2xx response did.
    #[error("{0}")]
    OpenRequest(String),
    #[error("{label} is too large to compare")]
    TooLarge { label: String },
    #[error("{label} differs between two fault-free runs")]
    Unstable { label: String },
    #[error(
        "{label}.{column} differs between two fault-free runs with many events, but not between \
         two with one event at a time, which suggests a race"
    )]
    UnstableAtScale { label: String, column: String },
    #[error("{label} {obstacle}; seed it with at most {} rows", Seed::THRESHOLD)]
    Seeded { label: String, obstacle: SeedObstacle },
    #[error("events took turns with their transactions, and no serial run gives the rows of {0}")]
    Interleaved(String),
    #[error("the state depends on the delivery order, which is not guaranteed: {difference}")]
    OrderDependent { difference: String },
    #[error("{difference}, but the DLQ holds {dead_letters} for a redrive")]
    AwaitsRedrive { difference: String, dead_letters: String },
    #[error("the service {0}")]
    GaveUp(GiveUp),
    #[error("{difference}, but a job may be pending in {table}: {advice}")]
    PendingJob { difference: String, table: String, advice: String },
    #[error(
        "{name} is unproven, because it shows no difference without {withheld}; check that it has \
         a value that this event changes and that is not ignored, or add it to {setting}"
    )]
    UnprovenSource { name: String, withheld: String, setting: &'static str },
}

impl Incomparable {
    /// Whether the service may still have been at work, so that no table is final.
    pub(super) fn is_unfinished_run(&self) -> bool {
        matches!(self, Self::GaveUp(_) | Self::PendingJob { .. })
    }

    /// Whether no run shows what the rows should be, so that a diff of them would mislead.
    pub(super) fn lacks_expected_rows(&self) -> bool {
        matches!(self, Self::Interleaved(_) | Self::OrderDependent { .. })
    }

    pub(super) fn is_cured_by_ignoring(&self) -> bool {
        matches!(
            self,
            Self::TooLarge { .. }
                | Self::Unstable { .. }
                | Self::UnstableAtScale { .. }
                | Self::Interleaved(_)
        )
    }
}

/// Why the changes of three runs to a seeded table cannot be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SeedObstacle {
    #[error("had too many changes to compare, or was created or altered during a run")]
    UnknownChanges,
    #[error("had other rows before the first event in another run")]
    DifferentSeeds,
}
