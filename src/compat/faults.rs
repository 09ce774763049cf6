//! Released paths under `ackproof::faults`.

pub use crate::compat::fault_traits::Fault;
pub use crate::spec::{EventRef, FailpointTrigger as PointTrigger};

pub(crate) mod cut {
    pub use crate::spec::cut::{
        Bandwidth as Pace, CutTrigger as Begin, NetworkFault as HowCut, ServerRole as Server,
    };
}

pub(crate) mod frame {
    pub use crate::spec::frame::{FramePosition as Since, FrameSelector as Which, FrameTrigger};
}

pub mod ground {
    pub use crate::compat::ground::Ground;
    pub use crate::faults::target::ServerControl as Machine;
}

pub(crate) mod restart {
    pub use crate::spec::restart::ShutdownMode as HowDown;
}

pub(crate) mod swap {
    pub use crate::spec::swap::{
        ServerUpgradePath as PathSpec, UpgradeOutcome as Ending, UpgradeSide as End,
    };
}

pub mod unbuilt {
    pub use crate::spec::skew::{SkewSpec, unsupported_reason as reason};
}

pub(crate) mod withhold {
    pub use crate::spec::withhold::WithheldResource as Piece;
}
