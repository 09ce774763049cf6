//! The variants that 0.4.0 added to `spec`.

use ackproof::spec::FaultSpec;

open_enums! {
    FaultSpec { RollingRestart(_) }
}
