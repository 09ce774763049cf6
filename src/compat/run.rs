//! Released paths under `ackproof::run`.

pub use crate::run::ProgressSender as Notices;

pub mod board {
    pub use crate::run::progress::{BarrierArrival as Place, UnitProgress as Board};
}

pub(crate) mod execute {
    pub use crate::run::execute::{
        ExecutedRun as Executed, NextAction as Onward, NextStageHook as Next, RunSetup as Setup,
        UnitEndedHook as AfterUnit,
    };
}

pub mod links {
    pub use crate::run::proxies::UnitProxies as Lanes;
}

pub mod nemesis {
    pub use crate::run::context::{abort as trouble, count_delivery as delivered};
    pub use crate::run::subjects::worker::messages::dispatch as hear;
}

pub(crate) mod node {
    pub use crate::run::node::{ImagesByPin as Images, ObserverClient as Port};
}

pub mod scenario {
    pub use crate::run::runtime::run_unit as play;
}

pub(crate) mod servers {
    pub use crate::run::servers::{ServerPool as Servers, ServerReservation as Turn};
}

pub mod settle {
    pub use crate::run::reads::{read_topic, record_full_disk as full_disk};
    pub use crate::run::runtime::settle;
    pub use crate::run::shutdown::stop_workers;
}

pub mod staff {
    pub use crate::run::subjects::{start_process, start_worker};
}

pub mod stage {
    pub use crate::run::context::{UnitContext as Stage, WorkerBuild as Hired};
}

pub(crate) mod workload {
    pub use crate::run::workload::{
        possible_ids as ids, repeat_publishes as again, work_items as items,
    };
}
