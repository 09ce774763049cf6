//! Released paths under `ackproof::faults`.

pub use crate::compat::fault_traits::Fault;
pub use crate::spec::{EventRef, PointTrigger};

pub(crate) mod cut {
    pub use crate::spec::cut::Pace;
}

pub(crate) mod frame {
    pub use crate::spec::frame::{FrameTrigger, Since, Which};
}

pub mod ground {
    pub use crate::compat::ground::Ground;
    pub use crate::faults::target::ServerControl as Machine;
}

pub(crate) mod swap {
    pub use crate::spec::swap::Ending;
}

pub mod unbuilt {
    pub use crate::spec::unbuilt::{SkewSpec, reason};
}
