//! What became of the user's server configuration in a cell, and how it answers a hazard.

use std::collections::BTreeSet;

use super::unit::{JudgedUnit, JudgedUnits};
use crate::checks::{Finding, FindingResult, format_ids};
use crate::evidence::event::Event;
use crate::plan::Cell;
use crate::plan::server_config::ServerConfig;

/// These pass if events are lost, which a safe setting prevents.
const EXPECTING_LOSS: [&str; 2] = ["lost", "unretained"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UsedConfig {
    pub(crate) pin: String,
    pub(crate) config: ServerConfig,
    /// The version before the upgrade, if this is the one after it.
    pub(crate) upgraded_from: Option<String>,
    /// The keys for which the scenario has its own value.
    pub(crate) overridden: BTreeSet<String>,
    /// The numbers of replicas that the servers of the cell cannot keep.
    pub(crate) lowered: BTreeSet<String>,
    /// The keys that this version does not have. `None` if it was not asked.
    pub(crate) unknown: Option<BTreeSet<String>>,
}

pub(super) fn of_cell(cell: &Cell, units: &JudgedUnits<'_>) -> Vec<UsedConfig> {
    let Some(subject) = units.get(cell.subject.as_str()) else { return Vec::new() };
    let unit = subject.unit;
    let runs = [Some(subject), units.get(cell.baseline.as_str())];
    let describe = |(pin, config): (&String, &ServerConfig)| {
        let histories = runs.iter().flatten().filter_map(|run| run.history.as_ref());
        let unknown = histories.flat_map(|one| one.global_events()).find_map(|event| match event {
            Event::UnknownSettings { pin: asked, keys } if asked == pin => Some(keys),
            _ => None,
        });
        let keys_where = |matches: &dyn Fn(&str, &str) -> bool| {
            let matching = config.applied.iter().filter(|(key, value)| matches(key, value));
            matching.map(|(key, _)| key.clone()).collect()
        };
        let lower = |(key, value): (&String, &String)| {
            Some(format!("{key} from {value} to {}", unit.server.lowered_replicas(key, value)?))
        };
        UsedConfig {
            pin: pin.clone(),
            upgraded_from: Some(unit.server.pin.clone()).filter(|first| first != pin),
            overridden: keys_where(&|key, value| {
                let is_overridden = unit.overrides_setting(key) || unit.server.stops_timer(key);
                is_overridden && unit.server.settings.get(key).is_none_or(|own| own != value)
            }),
            lowered: config.applied.iter().filter_map(lower).collect(),
            unknown: unknown.map(|keys| keys.iter().cloned().collect()),
            config: config.clone(),
        }
    };
    unit.server.configs().map(describe).collect()
}

/// Whether a pass of this check shows a loss that the user's settings should have prevented.
pub(super) fn shows_forbidden_loss(cell: &Cell, check: &str) -> bool {
    !cell.prevented_by.is_empty() && EXPECTING_LOSS.contains(&check)
}

/// Whether the check of a hazard has found its loss, or a part of it.
pub(super) fn shows_loss(subject: &JudgedUnit<'_>, finding: &Finding) -> bool {
    let is_partial = finding.result == FindingResult::Violated
        && finding.check == "lost"
        && !subject.details.anomalies.lost.is_empty();
    EXPECTING_LOSS.contains(&finding.check.as_str())
        && (finding.result == FindingResult::Holds || is_partial)
}

/// The reason for a failure, if the user's settings have lost events and no entry accepts that.
pub(super) fn unaccepted_loss(
    cell: &Cell,
    subject: &JudgedUnit<'_>,
    accepted_checks: &BTreeSet<&str>,
) -> Option<String> {
    let loss = subject.findings.iter().find(|finding| {
        shows_loss(subject, finding)
            && shows_forbidden_loss(cell, &finding.check)
            && !accepted_checks.contains(finding.check.as_str())
    })?;
    let settings = cell.prevented_by.join(" and ");
    let observed = match loss.result {
        FindingResult::Holds => loss.observed.clone(),
        _ => format!("lost: {}", format_ids(&subject.details.anomalies.lost)),
    };
    Some(format!(
        "your server configuration loses messages; set {settings} to prevent it: {observed}"
    ))
}

/// The failed checks of a hazard that only say that its loss, or a part, did not occur. That is no
/// failure if it depends on the user's settings, or on whether the server syncs by default.
pub(super) fn unmet_losses<'a>(cell: &Cell, subject: &'a JudgedUnit<'_>) -> Vec<&'a Finding> {
    let server = &subject.unit.server;
    let has_user_settings = server.configs().next().is_some() && !subject.unit.database.loses_power;
    if !cell.hazard || cell.only_control || !(server.loses_power || has_user_settings) {
        return Vec::new();
    }
    let failed = subject.findings.iter().filter(|one| one.result == FindingResult::Violated);
    failed.filter(|finding| EXPECTING_LOSS.contains(&finding.check.as_str())).collect()
}

/// Names the settings that could have prevented the failure of a scenario that is no hazard.
pub(super) fn advice(cell: &Cell) -> String {
    if cell.hazard || cell.prevented_by.is_empty() {
        return String::new();
    }
    format!("; to sync before confirming, set {}", cell.prevented_by.join(" and "))
}

/// A limited retention only delays the loss, so the reason names the user's limits.
pub(super) fn describe_prevention(subject: &JudgedUnit<'_>, finding: &Finding) -> String {
    let settings = subject.unit.server.configured_settings().into_iter();
    let limits = settings.filter(|(key, _)| key.starts_with("defaultRetention"));
    let limits = Vec::from_iter(limits.map(|(key, value)| format!("{key}={value}"))).join(", ");
    let duration = if limits.is_empty() { limits } else { format!(", within {limits}") };
    let owner = if subject.unit.server.configs().next().is_some() { "your" } else { "the default" };
    format!("{owner} server configuration prevents this loss{duration}: {}", finding.observed)
}
