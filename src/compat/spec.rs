//! Released paths under `ackproof::spec`.

pub use crate::spec::FailpointTrigger as PointTrigger;

pub(crate) mod cut {
    pub use crate::spec::cut::{
        Bandwidth as Pace, CutTrigger as Begin, NetworkFault as HowCut, ServerRole as Server,
    };
}

pub(crate) mod frame {
    pub use crate::spec::frame::{FramePosition as Since, FrameSelector as Which};
}

pub(crate) mod restart {
    pub use crate::spec::restart::ShutdownMode as HowDown;
}

pub(crate) mod swap {
    pub use crate::spec::swap::{
        ServerUpgradePath as PathSpec, UpgradeOutcome as Ending, UpgradeSide as End,
    };
}

pub mod time {
    pub use crate::spec::duration::{
        ConfiguredTimeout as Configured, DurationSpec as Time, ParseDurationError as BadTime,
    };
}

pub mod unbuilt {
    pub use crate::spec::skew::{SkewSpec, unsupported_reason as reason};
}

pub(crate) mod withhold {
    pub use crate::spec::withhold::WithheldResource as Piece;
}
