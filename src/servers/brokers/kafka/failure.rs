//! Classifies failed Kafka requests: retries those that an election explains, and adds advice
//! about permissions to authorization errors.

use std::fmt;
use std::time::{Duration, Instant};

use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::types::RDKafkaRespErr;

use super::broker_error;
use crate::host::wait;
use crate::servers::brokers::BrokerError;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
pub(super) const TOPIC_PERMISSIONS: &str = "the user needs Create, Write, Read and Delete on \
    topics with the cluster file's `prefix` (`ap-` by default)";
pub(super) const GROUP_PERMISSIONS: &str =
    "the user needs Read and Delete on groups with the cluster file's `prefix` (`ap-` by default)";

/// Why one request failed.
#[derive(Debug)]
pub(super) struct RequestFailure {
    code: Option<RDKafkaErrorCode>,
    detail: String,
}

impl RequestFailure {
    /// The broker's error for one topic or group.
    pub(super) fn for_resource(name: &str, code: RDKafkaErrorCode) -> Self {
        Self { code: Some(code), detail: format!("{name}: {code}") }
    }

    /// A failure without a Kafka error code.
    pub(super) fn other(detail: impl fmt::Display) -> Self {
        Self { code: None, detail: detail.to_string() }
    }

    /// Whether a coordinator, leader or controller is being elected, loaded or moved.
    pub(super) fn is_transient(&self) -> bool {
        matches!(
            self.code,
            Some(
                RDKafkaErrorCode::NotCoordinator
                    | RDKafkaErrorCode::CoordinatorNotAvailable
                    | RDKafkaErrorCode::CoordinatorLoadInProgress
                    | RDKafkaErrorCode::WaitingForCoordinator
                    | RDKafkaErrorCode::LeaderNotAvailable
                    | RDKafkaErrorCode::NotLeaderForPartition
                    | RDKafkaErrorCode::ReplicaNotAvailable
                    | RDKafkaErrorCode::FencedLeaderEpoch
                    | RDKafkaErrorCode::UnknownLeaderEpoch
                    | RDKafkaErrorCode::OffsetNotAvailable
                    | RDKafkaErrorCode::NotController
            )
        )
    }

    /// librdkafka reports a coordinator that stays unavailable as a timeout.
    pub(super) fn is_transient_or_timeout(&self) -> bool {
        self.is_transient() || self.code == Some(RDKafkaErrorCode::OperationTimedOut)
    }

    /// The leader of a new partition may learn of it later than the other brokers.
    pub(super) fn is_transient_or_unknown_partition(&self) -> bool {
        use RDKafkaErrorCode::{UnknownPartition, UnknownTopicOrPartition};
        self.is_transient() || matches!(self.code, Some(UnknownPartition | UnknownTopicOrPartition))
    }

    pub(super) fn into_error(self, operation: &str) -> BrokerError {
        let advice = match self.code {
            Some(RDKafkaErrorCode::TopicAuthorizationFailed) => TOPIC_PERMISSIONS,
            Some(RDKafkaErrorCode::GroupAuthorizationFailed) => GROUP_PERMISSIONS,
            _ => return broker_error(operation, &self.detail),
        };
        broker_error(operation, &format!("{}; {advice}", self.detail))
    }
}

impl From<KafkaError> for RequestFailure {
    fn from(error: KafkaError) -> Self {
        let code = match &error {
            KafkaError::AdminOp(code) => Some(*code),
            _ => error.rdkafka_error_code(),
        };
        Self { code, detail: error.to_string() }
    }
}

/// Repeats a request while its failure is retriable, and starts none after `limit`. Unlike
/// `host::wait::until`, it lets a request finish, so that the error is the broker's.
pub(super) async fn retry<T, Attempt>(
    operation: &str,
    limit: Duration,
    is_retriable: fn(&RequestFailure) -> bool,
    mut attempt: impl FnMut() -> Attempt,
) -> Result<T, BrokerError>
where
    Attempt: Future<Output = Result<T, RequestFailure>>,
{
    let started = Instant::now();
    loop {
        let failure = match attempt().await {
            Ok(value) => return Ok(value),
            Err(failure) => failure,
        };
        if !is_retriable(&failure) {
            return Err(failure.into_error(operation));
        }
        if started.elapsed() >= limit {
            let detail = format!("{}, after retrying for {} s", failure.detail, limit.as_secs());
            return Err(broker_error(operation, &detail));
        }
        wait::sleep_until(Instant::now() + RETRY_INTERVAL).await;
    }
}

/// Whether `rdkafka` has a name for this error code of a response.
pub(crate) fn is_known_code(code: i16) -> bool {
    RDKafkaRespErr::try_from(i32::from(code)).is_ok()
}

#[cfg(test)]
mod tests {
    use rdkafka::error::RDKafkaErrorCode::{
        CoordinatorLoadInProgress, GroupAuthorizationFailed, InvalidReplicationFactor,
        NotCoordinator, NotLeaderForPartition, TopicAuthorizationFailed,
    };

    use super::*;

    /// A request that fails with each of these codes in turn, and then succeeds.
    async fn request(codes: &[RDKafkaErrorCode], limit: Duration) -> Result<(), BrokerError> {
        let mut codes = codes.iter().copied();
        let attempt = || {
            std::future::ready(match codes.next() {
                Some(code) => Err(RequestFailure::from(KafkaError::MetadataFetch(code))),
                None => Ok(()),
            })
        };
        retry("read", limit, RequestFailure::is_transient, attempt).await
    }

    #[tokio::test]
    async fn an_election_is_retried_until_the_limit() {
        let codes = [NotCoordinator, CoordinatorLoadInProgress, NotLeaderForPartition];
        request(&codes, Duration::from_secs(60)).await.expect("retried");
        let error = request(&codes, Duration::ZERO).await.expect_err("no time to retry").detail;
        assert!(error.contains("NotCoordinator") && !error.contains("the user needs"), "{error}");
    }

    #[tokio::test]
    async fn other_errors_are_final_and_only_a_denial_is_blamed_on_permissions() {
        for (code, advice) in [
            (TopicAuthorizationFailed, Some(TOPIC_PERMISSIONS)),
            (GroupAuthorizationFailed, Some(GROUP_PERMISSIONS)),
            (InvalidReplicationFactor, None),
        ] {
            let error = request(&[code], Duration::from_secs(60)).await.expect_err("not retried");
            assert_eq!(error.detail.split_once("; ").map(|(_, advice)| advice), advice, "{error}");
        }
    }
}
