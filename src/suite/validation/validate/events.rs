//! Validates the event and the failpoint that a trigger refers to.

use crate::checks::spec::EventRef;
use crate::names::{Failpoint, Role};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// An `arrival` can exceed the number of events, because events can be redelivered.
pub(super) fn validate_event(validator: &mut Validator, route: &YamlPath, event: EventRef) {
    let events = validator.scenario.workload.events;
    let deliveries = validator.scenario.limits.deliveries;
    let (key, message) = match event {
        EventRef::Ordinal(n) if n == 0 || n > events => {
            ("ordinal", format!("unknown event {n}: the workload has {events}"))
        }
        EventRef::Arrival(n) if n == 0 || u64::from(n) > deliveries => {
            ("arrival", format!("arrival {n} is out of range: the delivery limit is {deliveries}"))
        }
        EventRef::Ordinal(_) | EventRef::Arrival(_) => return,
    };
    let help = format!("use an `{key}` in that range, counting from 1");
    validator.report_with_help(Rule::UnknownEvent, &route.key(key), message, help);
}

pub(super) fn validate_failpoint(
    validator: &mut Validator,
    route: &YamlPath,
    role: Role,
    point: Failpoint,
) {
    use Failpoint::{
        AckReturned, AckVisible, BeforeAck, BeforeEffect, EffectCommitted, InTransaction,
        OutboxPublished, Received, Redriven,
    };
    let is_reached = match role {
        Role::Producer | Role::Reconciler => false,
        Role::Application => matches!(point, BeforeEffect | InTransaction | EffectCommitted),
        Role::Relay => point == OutboxPublished,
        Role::Consumer => !matches!(point, Redriven | OutboxPublished),
        Role::Redriver => {
            matches!(point, Received | Redriven | BeforeAck | AckReturned | AckVisible)
        }
    };
    if !is_reached {
        let message = format!("role `{role}` never reaches `{point}`");
        validator.report(Rule::PointNotPassed, route, message);
    }
}
