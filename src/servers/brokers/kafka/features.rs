//! Finalizes an upgrade as `kafka-features.sh upgrade --release-version` does: one request raises
//! every feature to the default level of the running release. This is irreversible.

use std::time::Instant;

use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use super::client::REQUEST_TIMEOUT;
use super::request::send_request;
use super::version::{api_versions, offers};
use super::{KafkaObserver, POLL_INTERVAL, broker_error};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::{AdminOutcome, BrokerError};
use crate::suite::definition::vocabulary::ELIGIBLE_LEADERS;

const OPERATION: &str = "change the feature levels";
/// The feature that determines which Kafka versions can read the cluster's metadata.
const METADATA_VERSION: &str = "metadata.version";
/// The `upgrade_type` that allows no downgrade.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// A broker reports only its highest levels, which are its defaults except for these features. Each
/// has the `metadata.version` of the first release whose upgrade raises it.
const SUPPORTED_EARLY: [(&str, i16); 3] = [
    // A preview in 4.0.
    (ELIGIBLE_LEADERS, 26),
    // A preview in 4.1.
    ("share.version", 28),
    // Before 4.1, a static quorum cannot become a dynamic one.
    ("kraft.version", 26),
];

/// A change of a feature's finalized level.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LevelChange {
    feature: String,
    from: i16,
    to: i16,
}

impl KafkaObserver {
    /// The outcome does not hold if the release has no higher level, as after a patch release.
    pub(super) async fn raise_features(&self) -> Result<AdminOutcome, BrokerError> {
        let raises = self.due_raises().await?;
        if raises.is_empty() {
            let text = String::from("every feature already has the level of this release");
            return Ok(AdminOutcome { text, holds: false });
        }
        // The controller refuses until every node has told it of its new version.
        let deadline = Instant::now() + REQUEST_TIMEOUT * 3;
        let request = || self.request_due_raises();
        let raised = wait::until("the new levels", deadline, POLL_INTERVAL * 5, request).await;
        raised.map_err(|error| broker_error(OPERATION, &error))?;
        Ok(AdminOutcome { text: describe(&raises), holds: true })
    }

    async fn request_due_raises(&self) -> PollOutcome<()> {
        match self.due_raises().await {
            Ok(raises) if raises.is_empty() => PollOutcome::Done(()),
            Ok(raises) => request_levels(&self.bootstrap, &raises).await,
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    }

    async fn due_raises(&self) -> Result<Vec<LevelChange>, BrokerError> {
        let response = feature_levels(&self.bootstrap).await?;
        raises_of(&response)
            .ok_or_else(|| broker_error(OPERATION, "the response has no metadata.version level"))
    }
}

/// Turns eligible leader replicas on or off. A release without them has them off.
pub(crate) async fn set_eligible_leaders(bootstrap: &str, level: i16) -> Result<(), BrokerError> {
    let attempt = || async {
        let current = match feature_levels(bootstrap).await {
            Ok(response) => finalized_level(&response, ELIGIBLE_LEADERS),
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        };
        if current == level {
            return PollOutcome::Done(());
        }
        request_levels(
            bootstrap,
            &[LevelChange { feature: ELIGIBLE_LEADERS.into(), from: current, to: level }],
        )
        .await
    };
    let set =
        wait::until("the new level", Instant::now() + REQUEST_TIMEOUT, POLL_INTERVAL, attempt);
    set.await.map_err(|error| broker_error(OPERATION, &error))
}

/// Only a later read shows whether the levels have changed.
async fn request_levels(bootstrap: &str, raises: &[LevelChange]) -> PollOutcome<()> {
    let request = upgrade_request(raises);
    let observation = match send_request(bootstrap, request, 1, REQUEST_TIMEOUT).await {
        Ok(response) => rejection(&response),
        Err(error) => Some(error.to_string()),
    };
    let unapplied = || format!("the broker does not report {}", describe(raises));
    PollOutcome::NotYet(observation.unwrap_or_else(unapplied))
}

async fn feature_levels(bootstrap: &str) -> Result<ApiVersionsResponse, BrokerError> {
    let served = api_versions(bootstrap).await;
    let served = served.map_err(|error| broker_error(OPERATION, &error))?;
    // Version 3 omits the features that can be off. Kafka 3.7 and 3.8 have no later one.
    let version = if offers(&served, ApiKey::ApiVersions, 4) { 4 } else { 3 };
    let request = ApiVersionsRequest::default()
        .with_client_software_name("ackproof".into())
        .with_client_software_version("1".into());
    let response = send_request(bootstrap, request, version, REQUEST_TIMEOUT).await;
    response.map_err(|error| broker_error(OPERATION, &error))
}

/// A feature that is off is not listed.
fn finalized_level(response: &ApiVersionsResponse, feature: &str) -> i16 {
    let finalized = response.finalized_features.iter().find(|one| one.name.as_str() == feature);
    finalized.map_or(0, |finalized| finalized.max_version_level)
}

fn raises_of(response: &ApiVersionsResponse) -> Option<Vec<LevelChange>> {
    let supported = &response.supported_features;
    let release = supported.iter().find(|feature| feature.name.as_str() == METADATA_VERSION)?;
    let mut raises = Vec::new();
    for feature in supported {
        let name = feature.name.as_str();
        let is_early = SUPPORTED_EARLY
            .iter()
            .any(|(early, first_release)| *early == name && release.max_version < *first_release);
        let from = finalized_level(response, name);
        if from < feature.max_version && !is_early {
            raises.push(LevelChange { feature: name.to_owned(), from, to: feature.max_version });
        }
    }
    raises.sort_by(|one, other| one.feature.cmp(&other.feature));
    Some(raises)
}

fn describe(raises: &[LevelChange]) -> String {
    let changes = raises
        .iter()
        .map(|LevelChange { feature, from, to }| format!("{feature} from {from} to {to}"));
    Vec::from_iter(changes).join(", ")
}

fn upgrade_request(raises: &[LevelChange]) -> UpdateFeaturesRequest {
    let updates = raises.iter().map(|raise| {
        FeatureUpdateKey::default()
            .with_feature(raise.feature.clone().into())
            .with_max_version_level(raise.to)
            .with_upgrade_type(if raise.to < raise.from { SAFE_DOWNGRADE } else { UPGRADE })
    });
    let timeout_ms = i32::try_from(REQUEST_TIMEOUT.as_millis()).unwrap_or(i32::MAX);
    UpdateFeaturesRequest::default()
        .with_timeout_ms(timeout_ms)
        .with_feature_updates(updates.collect())
}

/// The broker's error, if it rejected an update.
fn rejection(response: &UpdateFeaturesResponse) -> Option<String> {
    // Before Kafka 4, the request can succeed as a whole while one update is rejected.
    let (code, message) = match response.results.iter().find(|result| result.error_code != 0) {
        Some(result) if response.error_code == 0 => (result.error_code, &result.error_message),
        _ => (response.error_code, &response.error_message),
    };
    let message = message.as_deref().unwrap_or_default();
    (code != 0).then(|| format!("error {code}: {message}"))
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::api_versions_response::{
        FinalizedFeatureKey, SupportedFeatureKey,
    };
    use kafka_protocol::messages::update_features_response::UpdatableFeatureResult;

    use super::*;

    /// Takes the name, the finalized level and the highest level of each feature.
    fn raised(features: &[(&'static str, i16, i16)]) -> Option<String> {
        let mut response = ApiVersionsResponse::default();
        for &(name, level, highest) in features {
            let supported = SupportedFeatureKey::default().with_name(name.into());
            response.supported_features.push(supported.with_max_version(highest));
            if level > 0 {
                let finalized = FinalizedFeatureKey::default().with_name(name.into());
                response.finalized_features.push(finalized.with_max_version_level(level));
            }
        }
        raises_of(&response).map(|raises| describe(&raises))
    }

    #[test]
    fn every_feature_below_its_level_is_raised_even_if_it_is_off() {
        let features =
            [("share.version", 0, 2), (METADATA_VERSION, 27, 33), ("group.version", 1, 1)];
        let expected = "metadata.version from 27 to 33, share.version from 0 to 2";
        assert_eq!(raised(&features).unwrap(), expected);
        assert_eq!(raised(&[(METADATA_VERSION, 33, 33)]).unwrap(), "");
        assert_eq!(raised(&[("group.version", 0, 1)]), None);
    }

    #[test]
    fn a_preview_stays_off() {
        let kafka_4_1 =
            [(METADATA_VERSION, 25, 27), ("share.version", 0, 1), ("kraft.version", 0, 1)];
        let expected = "kraft.version from 0 to 1, metadata.version from 25 to 27";
        assert_eq!(raised(&kafka_4_1).unwrap(), expected);
        let kafka_4_0 = [
            (METADATA_VERSION, 21, 25),
            ("eligible.leader.replicas.version", 0, 1),
            ("kraft.version", 0, 1),
        ];
        assert_eq!(raised(&kafka_4_0).unwrap(), "metadata.version from 21 to 25");
    }

    #[test]
    fn an_error_of_any_feature_is_a_rejection() {
        let response = |code: i16| {
            let result = UpdatableFeatureResult::default()
                .with_error_code(code)
                .with_error_message(Some("no".into()));
            let results = vec![UpdatableFeatureResult::default(), result];
            UpdateFeaturesResponse::default().with_results(results)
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
