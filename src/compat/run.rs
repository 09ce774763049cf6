//! Released paths under `ackproof::run`.

pub use crate::run::ProgressSender as Notices;

pub mod board {
    pub use crate::run::progress::{BarrierArrival as Place, UnitProgress as Board};
}

pub mod links {
    pub use crate::run::proxies::UnitProxies as Lanes;
}

pub mod nemesis {
    pub use crate::run::context::{abort as trouble, count_delivery as delivered};
    pub use crate::run::subjects::worker::messages::dispatch as hear;
}

pub mod scenario {
    pub use crate::run::runtime::run_unit as play;
}

pub mod settle {
    pub use crate::run::reads::{full_disk, read_topic};
    pub use crate::run::runtime::settle;
    pub use crate::run::shutdown::stop_workers;
}

pub mod staff {
    pub use crate::run::subjects::{start_process, start_worker};
}

pub mod stage {
    pub use crate::run::context::{UnitContext as Stage, WorkerBuild as Hired};
}
