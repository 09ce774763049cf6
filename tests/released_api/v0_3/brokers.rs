//! The variants that 0.3.0 added to `proxy`.

use ackproof::proxy::ProxyAction;

open_enums! {
    ProxyAction { NamedError(&'static str), DeliverLate }
}
