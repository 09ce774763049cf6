//! The variants that 0.3.0 added to `evidence`.

use std::collections::BTreeMap;

use ackproof::evidence::event::{Event, Process};

open_enums! {
    Event {
        BusyWhenIdle { cpu_percent: BTreeMap<String, u32>, transactions: u64 },
        WaitShortened { has_bad_message: bool }, Serving { process: Process }, RequestSent(_),
        Requested(_), Printed(_), Interacted(_), UsedNames(_), Consumed(_), MessageRejected {},
        LoggedIn { database: Option<String>, user: Option<String> },
        ProjectPostgres { image: String },
        Starved { period_us: u64, starved_us: u64, while_ready_us: u64 }
    }
}
