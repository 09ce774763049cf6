//! Released paths under `ackproof::env`.

pub use crate::env::{LockWait as BlockedPair, TrafficCounters as Traffic};

pub mod container {
    pub use crate::containers::spec::{
        ClusterMember as Seat, ServerAddresses as Addresses, ServerSpec,
    };
}

#[cfg(feature = "servers")]
pub mod content {
    pub use crate::containers::content_hash::hash_server_files as content;
}

#[cfg(feature = "servers")]
pub mod engine {
    pub use crate::containers::engine::{
        ContainerStartError as StartError, DockerEngine as Engine, ServerContainer,
    };
    pub use crate::env::docker::endpoint::select_context;
}

pub mod family {
    pub use crate::process::tag::TAG_VARIABLE as MARK;
    #[cfg(feature = "servers")]
    pub use crate::process::tree::{
        KillTreeOnDrop as EndOnDrop, freeze, kill as end, live_tags as marks, members, states,
        terminate, thaw,
    };
}

#[cfg(feature = "servers")]
pub(crate) mod health {
    pub use crate::env::health::HealthMonitor as HealthTrack;
}

#[cfg(feature = "servers")]
pub mod image {
    pub use crate::containers::image::{
        ImageChoice, ResolvedImage, candidate_names as candidates, recipes_folder, resolve,
        resolve_for_worker as of_worker,
    };
}

#[cfg(feature = "servers")]
pub mod ledger {
    pub use crate::effects::postgres::{
        EffectsDatabase as Ledger, UnitDatabase as UnitLedger, server_spec, worker_url,
    };

    pub mod moving {
        pub use crate::effects::postgres::dump::dump_command;
    }

    pub mod outbox {
        pub use crate::effects::postgres::outbox::outbox_table_name as table;
    }

    pub mod programs {
        pub use crate::effects::postgres::services::ServiceLogin as Login;
    }
}

pub mod link {
    pub use crate::proxy::{
        CAPTURE_DIR_VAR as WIRE, ConnectionScope as Whose, FrameInjection as Strike,
        NetworkCondition as Condition, ProxyAction as Does, ProxyHooks as Owner,
        ProxyListener as BoundLink, RateLimit as Pace, TcpProxy as Link, UnitConnections as Lane,
    };
}

pub mod mark {
    pub use crate::process::tag::{TAG_VARIABLE as MARK, all_pids as processes, tag_of as mark_of};
}

#[cfg(feature = "servers")]
pub(crate) mod ports {
    pub use crate::env::ports::PortAllocator as Ports;
}

#[cfg(feature = "servers")]
pub mod process {
    pub use crate::process::spawner::{
        ProcessSpec as Program, RunningProcess, SignalHandle, SpawnedProcess as Started, Spawner,
    };
}

#[cfg(feature = "servers")]
pub mod provider {
    pub use crate::effects::payment_provider::{
        FirstChargeFaults as FirstCharge, PaymentProvider as Provider,
    };
}

#[cfg(feature = "servers")]
pub(crate) mod run_lock {
    pub use crate::env::run_lock::{
        is_unlocked as is_free, lock_path as lock_of, machine_id as machine,
        temp_folder_of as scratch_of,
    };
}

#[cfg(feature = "servers")]
pub(crate) mod settings {
    pub use crate::env::settings::{
        ServerSettings as Settings, folder_from_variable as folder, xdg_folder as own_folder,
    };
}

pub mod sockets {
    pub use crate::process::sockets::{Socket, SocketOwner as Holder, SocketTable as Connected};
}

#[cfg(feature = "servers")]
pub mod sweep {
    pub use crate::containers::cleanup::{
        CleanupScope as SweepScope, CleanupSummary as Swept, container_counts_by_run as leftovers,
        remove_dead_runs as sweep,
    };
}

#[cfg(feature = "servers")]
pub mod tool {
    pub use crate::process::tool::{is_orphaned, output, process_tag as mark, run};
}
