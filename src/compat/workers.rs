//! Released paths under `ackproof::workers`.

pub(crate) mod build {
    pub use crate::workers::build::lock_files_hash as lock_hash;
}

pub(crate) mod cache {
    pub use crate::workers::cache::BuildCache as Cache;
}

pub(crate) mod live {
    pub use crate::workers::live::{OutputConfig as Hearing, WorkerMessage as Said};
}

pub(crate) mod probe {
    pub use crate::workers::probe::{
        ProbeResult as Answer, ProtocolProbe as Probe, run_probe as probe,
    };
}

pub(crate) mod protocol {
    pub use crate::workers::protocol::{
        ArmedFailpoint as Armed, DeadLetterConfig as DeadLetter, OutboxConfig as Outbox,
        RedriveConfig as Redrive, SourceConfig as Source, StartMessage as Start,
        TargetConfig as Target, message_limit as claims_max, parse_message as parse,
    };
}
