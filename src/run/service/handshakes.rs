//! Ends a fault-free run in which a service still has its production TLS or SASL setting. The
//! broker offers neither, and a client retries its handshake for ever.

use parking_lot::Mutex;

use super::refused_versions::{FETCH, PRODUCE};
use crate::checks::completion::limits::REACTION;
use crate::names::client_setting::ClientSetting;
use crate::names::{BrokerKind, Cause};
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::context::{UnitContext, abort};

const SASL_HANDSHAKE: i16 = 17;

#[derive(Debug, Default)]
pub(crate) struct Handshakes(Mutex<State>);

#[derive(Debug, Default)]
enum State {
    #[default]
    NotSeen,
    Begun(Handshake, Stopwatch),
    /// Some client of the service works, so the one with the handshake may be optional.
    Connected,
}

#[derive(Debug, Clone, Copy)]
enum Handshake {
    Tls,
    Sasl,
}

/// Call it once for each distinct setting of a service.
pub(super) fn note(context: &UnitContext, setting: &ClientSetting) {
    let begun = |handshake| State::Begun(handshake, Stopwatch::start(context));
    let next = match setting {
        ClientSetting::Tls => begun(Handshake::Tls),
        ClientSetting::RequestVersion { api: SASL_HANDSHAKE, .. } => begun(Handshake::Sasl),
        ClientSetting::RequestVersion { api: PRODUCE | FETCH, .. }
        | ClientSetting::ProtocolVersion(_) => State::Connected,
        _ => return,
    };
    let mut state = context.supervisor().handshakes.0.lock();
    if matches!(*state, State::NotSeen) || matches!(next, State::Connected) {
        *state = next;
    }
}

/// Call it regularly. The service's other clients first get the time to connect.
pub(super) fn check(context: &UnitContext) {
    let State::Begun(handshake, since) = *context.supervisor().handshakes.0.lock() else { return };
    if since.unstarved(context) < REACTION {
        return;
    }
    let name = match handshake {
        Handshake::Tls => "TLS",
        Handshake::Sasl => "SASL",
    };
    let fix = match context.unit.broker {
        BrokerKind::Kafka => "set its `security.protocol` to PLAINTEXT",
        BrokerKind::Pulsar => "give it a `pulsar://` URL instead of `pulsar+ssl://`",
    };
    let detail = format!(
        "the service begins a {name} handshake, which the broker of a test does not offer; {fix}, \
         for example with `--env`"
    );
    abort(context, Cause::NothingExamined, "program", detail);
}
