//! The requests that Kafka and Pulsar clients send, and the errors that the proxy can give them.
//!
//! An error is listed only if the broker's state can agree with it afterwards. A made-up
//! `PRODUCER_FENCED` or `OFFSET_OUT_OF_RANGE` would test a situation that cannot occur.

pub(super) mod kafka;
pub(super) mod pulsar;

use crate::names::BrokerKind;
use crate::names::action::Action;

/// One kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RequestKind {
    /// The protocol's name for it, without `Request`.
    pub method: &'static str,
    pub errors: &'static [ErrorKind],
    /// Kafka 4 does not give these. Suites and saved plans may still name them.
    pub former_errors: &'static [ErrorKind],
    /// The calls of a script that make a client send it. Empty if none does so reliably.
    pub caused_by: &'static [Action],
    pub needs: Needs,
    /// Whether it changes the broker's state, so that a late or repeated one matters.
    pub is_write: bool,
}

/// What a client must use to send a request at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    Nothing,
    Transactions,
    /// Any Kafka consumer outside a share group.
    Offsets,
    ClassicGroup,
    /// A group with `group.protocol=consumer`.
    ConsumerGroup,
    ShareGroup,
}

/// One error of one kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ErrorKind {
    pub name: &'static str,
    pub code: i16,
    /// Whether a client can recover without reporting an error.
    pub is_retriable: bool,
    pub effect: Effect,
    /// While it lasts, any other request gets the first of these errors that is possible for it.
    pub comes_with: &'static [&'static str],
}

/// What becomes of a request that gets an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Rejected,
    /// The broker carries it out all the same.
    Applied,
    /// The request is rejected, and its connection then closes.
    Disconnected,
}

pub(crate) fn requests(broker: BrokerKind) -> &'static [RequestKind] {
    match broker {
        BrokerKind::Kafka => kafka::REQUESTS,
        BrokerKind::Pulsar => pulsar::REQUESTS,
    }
}

pub(crate) fn request(broker: BrokerKind, method: &str) -> Option<&'static RequestKind> {
    requests(broker).iter().find(|request| request.method == method)
}

/// The name of an error code, if any request lists it.
pub(crate) fn error_name(broker: BrokerKind, code: i16) -> Option<&'static str> {
    let mut errors = requests(broker).iter().flat_map(RequestKind::accepted_errors);
    errors.find(|error| error.code == code).map(|error| error.name)
}

/// The name of an error that points to a bug: the request was wrong, or the broker failed at it.
/// The proxy injects none of these, and no handshake or retry depends on them.
pub(crate) fn abnormal_error(broker: BrokerKind, code: i16) -> Option<&'static str> {
    let errors = match broker {
        BrokerKind::Kafka => kafka::ABNORMAL_ERRORS,
        BrokerKind::Pulsar => pulsar::ABNORMAL_ERRORS,
    };
    errors.iter().find(|error| error.code == code).map(|error| error.name)
}

impl RequestKind {
    const fn read(method: &'static str, caused_by: &'static [Action]) -> Self {
        Self {
            method,
            errors: &[],
            former_errors: &[],
            caused_by,
            needs: Needs::Nothing,
            is_write: false,
        }
    }

    const fn write(method: &'static str, caused_by: &'static [Action]) -> Self {
        Self { is_write: true, ..Self::read(method, caused_by) }
    }

    const fn only_with(self, needs: Needs) -> Self {
        Self { needs, ..self }
    }

    const fn fails_with(self, errors: &'static [ErrorKind]) -> Self {
        Self { errors, ..self }
    }

    const fn formerly_failed_with(self, former_errors: &'static [ErrorKind]) -> Self {
        Self { former_errors, ..self }
    }

    /// The errors that a script may name. Only `errors` are generated.
    pub(crate) fn accepted_errors(&self) -> impl Iterator<Item = &'static ErrorKind> + use<> {
        self.errors.iter().chain(self.former_errors)
    }

    pub(crate) fn error(&self, name: &str) -> Option<ErrorKind> {
        self.accepted_errors().find(|error| error.name == name).copied()
    }
}

impl ErrorKind {
    const fn retriable(name: &'static str, code: i16) -> Self {
        Self { name, code, is_retriable: true, effect: Effect::Rejected, comes_with: &[] }
    }

    /// An error that a client may pass to the application.
    const fn reported(name: &'static str, code: i16) -> Self {
        Self { is_retriable: false, ..Self::retriable(name, code) }
    }

    const fn with_effect(self, effect: Effect) -> Self {
        Self { effect, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::frame_kinds;

    #[test]
    fn a_former_error_is_readable_but_not_generated() {
        for (method, name) in [
            ("OffsetCommit", "REQUEST_TIMED_OUT"),
            ("OffsetCommit", "INVALID_COMMIT_OFFSET_SIZE"),
            ("TxnOffsetCommit", "REQUEST_TIMED_OUT"),
        ] {
            let listed = request(BrokerKind::Kafka, method).expect("a request");
            let error = listed.error(name).expect("an error");
            assert_eq!(error_name(BrokerKind::Kafka, error.code), Some(name));
            assert!(!listed.errors.contains(&error), "{method} {name}");
        }
    }

    #[test]
    fn every_request_is_a_frame_of_its_protocol_and_each_code_has_one_name() {
        for (broker, suffix) in [(BrokerKind::Kafka, "Request"), (BrokerKind::Pulsar, "")] {
            let kinds = frame_kinds(broker.into());
            for listed in requests(broker) {
                assert!(kinds.contains(&format!("{}{suffix}", listed.method)), "{listed:?}");
                assert_eq!(request(broker, listed.method), Some(listed));
                for error in listed.errors {
                    assert_eq!(error_name(broker, error.code), Some(error.name));
                    assert_eq!(abnormal_error(broker, error.code), None);
                }
            }
        }
    }
}
