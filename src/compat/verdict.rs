//! Released paths under `ackproof::verdict`.

pub use crate::verdict::{
    Durations as Ages, EventAnomalies as Marks, SourcedCount as Graded, cell_has_failed as fails,
};

pub(crate) mod command {
    pub use crate::verdict::command::{
        shell_quote as quoted, without_selection_options as unchosen,
    };
}

pub mod course {
    pub use crate::verdict::timeline::{
        FinalStateCounts as Balance, Timeline as Course, TimelineEntry as Moment,
        TimelineEntryKind as MomentKind,
    };
}

pub(crate) mod crash_map {
    pub use crate::verdict::crash_map::CrashWindow as Window;
}

pub mod shown {
    pub use crate::verdict::client_behaviour::ClientBehaviour as Shown;
}
