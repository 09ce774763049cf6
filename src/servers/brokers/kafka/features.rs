//! Upgrades a cluster's `metadata.version` feature to the highest level that the broker supports.
//! This is irreversible: the level is never lowered again.

use std::time::Instant;

use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use super::client::REQUEST_TIMEOUT;
use super::request::send_request;
use super::{KafkaObserver, POLL_INTERVAL, broker_error};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::{AdminOutcome, BrokerError};

/// The feature that determines which Kafka versions can read the cluster's metadata.
const METADATA_VERSION: &str = "metadata.version";
/// Version 3 is the first with feature levels, and the highest that Kafka 3.7 and 3.8 accept.
const API_VERSIONS_VERSION: i16 = 3;
/// The `upgrade_type` that allows no downgrade.
const UPGRADE: i8 = 1;

/// The levels of `metadata.version`. Timeout errors print these field names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Levels {
    /// The highest level that the broker supports.
    highest: i16,
    /// The finalized level.
    now: i16,
}

impl KafkaObserver {
    pub(super) async fn upgrade_metadata_version(&self) -> Result<AdminOutcome, BrokerError> {
        let operation = "raise the feature level";
        let Levels { highest, now: previous } = self.feature_levels().await?;
        let response =
            send_request(&self.bootstrap, upgrade_request(highest), 1, REQUEST_TIMEOUT).await;
        let response = response.map_err(|error| broker_error(operation, &error))?;
        if let Some(text) = rejection(&response) {
            return Ok(AdminOutcome { text, holds: false });
        }
        wait::until(operation, Instant::now() + REQUEST_TIMEOUT, POLL_INTERVAL, || async {
            match self.feature_levels().await {
                Ok(levels) if levels.now == highest => PollOutcome::Done(()),
                Ok(levels) => PollOutcome::NotYet(format!("{levels:?}")),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        })
        .await
        .map_err(|error| broker_error(operation, &error))?;
        let text = format!("{METADATA_VERSION} was {previous} and is now {highest}");
        Ok(AdminOutcome { text, holds: previous < highest })
    }

    async fn feature_levels(&self) -> Result<Levels, BrokerError> {
        let operation = "read the feature level";
        let request = ApiVersionsRequest::default()
            .with_client_software_name("ackproof".into())
            .with_client_software_version("1".into());
        let response =
            send_request(&self.bootstrap, request, API_VERSIONS_VERSION, REQUEST_TIMEOUT).await;
        let response = response.map_err(|error| broker_error(operation, &error))?;
        metadata_levels(&response)
            .ok_or_else(|| broker_error(operation, "the response has no metadata.version level"))
    }
}

fn upgrade_request(level: i16) -> UpdateFeaturesRequest {
    let update = FeatureUpdateKey::default()
        .with_feature(METADATA_VERSION.into())
        .with_max_version_level(level)
        .with_upgrade_type(UPGRADE);
    let timeout_ms = i32::try_from(REQUEST_TIMEOUT.as_millis()).unwrap_or(i32::MAX);
    UpdateFeaturesRequest::default().with_timeout_ms(timeout_ms).with_feature_updates(vec![update])
}

/// The broker's error, if it rejected the update.
fn rejection(response: &UpdateFeaturesResponse) -> Option<String> {
    let (code, message) = match response.results.first() {
        // The request can succeed as a whole while its only update is rejected.
        Some(result) if response.error_code == 0 => (result.error_code, &result.error_message),
        _ => (response.error_code, &response.error_message),
    };
    let message = message.as_deref().unwrap_or_default();
    (code != 0).then(|| format!("error {code}: {message}"))
}

fn metadata_levels(response: &ApiVersionsResponse) -> Option<Levels> {
    let supported = response
        .supported_features
        .iter()
        .find(|feature| feature.name.as_str() == METADATA_VERSION)?;
    let finalized = response
        .finalized_features
        .iter()
        .find(|feature| feature.name.as_str() == METADATA_VERSION)?;
    Some(Levels { highest: supported.max_version, now: finalized.max_version_level })
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::api_versions_response::{
        FinalizedFeatureKey, SupportedFeatureKey,
    };
    use kafka_protocol::messages::update_features_response::UpdatableFeatureResult;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    use super::*;

    /// One feature, which supports levels 7 to 29 and is finalized at 27.
    fn response_with_feature(name: &'static str) -> ApiVersionsResponse {
        let supported = SupportedFeatureKey::default()
            .with_name(name.into())
            .with_min_version(7)
            .with_max_version(29);
        let finalized =
            FinalizedFeatureKey::default().with_name(name.into()).with_max_version_level(27);
        ApiVersionsResponse::default()
            .with_supported_features(vec![supported])
            .with_finalized_features(vec![finalized])
    }

    #[test]
    fn only_the_levels_of_metadata_version_are_read() {
        let levels = metadata_levels(&response_with_feature(METADATA_VERSION));
        assert_eq!(levels, Some(Levels { highest: 29, now: 27 }));
        assert_eq!(metadata_levels(&response_with_feature("group.version")), None);
    }

    #[tokio::test]
    async fn levels_are_requested_in_a_version_that_kafka_3_7_accepts() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let observer = KafkaObserver::new(&listener.local_addr().unwrap().to_string(), 1);
        let broker = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut header = [0_u8; 8];
            stream.read_exact(&mut header).await.unwrap();
            header
        };
        let (header, _) = tokio::join!(broker, observer.feature_levels());
        assert_eq!(header[4..], [0, 18, 0, 3], "ApiVersions v3");
    }

    #[test]
    fn a_per_feature_error_is_a_rejection() {
        let response = |code: i16| {
            let result = UpdatableFeatureResult::default()
                .with_error_code(code)
                .with_error_message(Some("no".into()));
            UpdateFeaturesResponse::default().with_results(vec![result])
        };
        assert_eq!(rejection(&response(0)), None);
        assert_eq!(rejection(&response(95)).unwrap(), "error 95: no");
    }

    #[test]
    fn a_top_level_error_is_a_rejection() {
        let response = UpdateFeaturesResponse::default().with_error_message(Some("no".into()));
        assert_eq!(rejection(&response), None);
        assert_eq!(rejection(&response.with_error_code(95)).unwrap(), "error 95: no");
    }
}
