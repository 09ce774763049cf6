//! The variants that 0.5.0 added to `evidence`.

use ackproof::evidence::event::Event;

open_enums! {
    Event { Heartbeat { table: String }, LateEffects { settle_s: u16 }, Checkpoint(_) }
}
