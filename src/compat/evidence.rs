//! Released paths under `ackproof::evidence`.

pub(crate) mod cursor {
    pub use crate::evidence::cursor::SharePartitionState as Done;
}

pub(crate) mod event {
    pub use crate::evidence::event::{
        AttestedComponent as AttestedSubject, AttestedVersion as Attested, FailpointHit as At,
        FaultProbe as Probe, MIN_GAP_US as GAP_US, ObservedFrame as FrameSeen,
        ProbeTiming as ProbeWhen, ReadKind as ReadWhy,
    };
}

pub(crate) mod recorder {
    pub use crate::evidence::recorder::RecordedTrigger as Triggered;
}

pub mod seal {
    pub use crate::evidence::hashing::{root_hash, sha256_of, sha256_of_file};
}

pub(crate) mod secrets {
    pub use crate::evidence::secrets::{
        parse_patterns as patterns, redact as hide, redact_document as without_own,
        set_user_patterns as hide_also,
    };
}
