//! Released paths under `ackproof::run`.

pub use crate::run::ProgressSender as Notices;

pub mod board {
    pub use crate::run::progress::{BarrierArrival as Place, UnitProgress as Board};
}

pub mod links {
    pub use crate::run::proxies::UnitProxies as Lanes;
}

pub mod stage {
    pub use crate::run::context::{UnitContext as Stage, WorkerBuild as Hired};
}
