//! The variants that 0.3.0 added to `spec`.

use ackproof::spec::FaultSpec;

open_enums! {
    FaultSpec { Interaction(_), Republish(_) }
}
