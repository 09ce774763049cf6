//! The variants that 0.4.0 added to `proxy`.

use ackproof::proxy::ProxyAction;

open_enums! {
    ProxyAction { Deny }
}
