//! The variants that 0.4.0 added to `evidence`.

use ackproof::evidence::event::{Event, FaultStage};

open_enums! {
    Event {
        GroupTimeouts { worker: String, timeouts_ms: Vec<u32> }, UsedSetting(_), Footprint(_),
        Decided(_), Queried(_)
    }
    FaultStage { StillRetrying { attempts: u32 } }
}
