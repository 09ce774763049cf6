//! Says which of the user's server settings a run has applied, and what became of the others.

use std::collections::{BTreeMap, BTreeSet};

use super::service::sections::Detail;
use crate::checks::format_count;
use crate::names::BrokerKind;
use crate::names::identity::CellId;
use crate::plan::server_config::{Reason, ServerConfig, is_bookie_setting};
use crate::verdict::RunReport;
use crate::verdict::notes::UsedConfig;

pub(super) const TITLE: &str = "Server configuration";
/// The keys of each list in a terminal.
const BRIEF_KEYS: usize = 3;

/// Such as `broker.conf: 12 settings applied`.
pub(crate) fn headline(config: &ServerConfig) -> String {
    let count = format_count(config.applied.len() as u64, "setting");
    format!("{}: {count} applied", file_names(config))
}

fn file_names(config: &ServerConfig) -> String {
    Vec::from_iter(config.files()).join(" and ")
}

pub(super) fn lines(report: &RunReport, detail: Detail) -> Vec<String> {
    let max_keys = match detail {
        Detail::Brief => BRIEF_KEYS,
        Detail::Full => usize::MAX,
    };
    let mut by_file: BTreeMap<String, Vec<(&str, &UsedConfig)>> = BTreeMap::new();
    for cell in report.cells_by_id() {
        for used in &cell.notes.settings {
            let uses = by_file.entry(file_names(&used.config)).or_default();
            uses.push((CellId::parse(&cell.id).scenario, used));
        }
    }
    let all = Vec::from_iter(by_file.values().flatten().map(|(_, used)| *used));
    let mut lines = Vec::new();
    for uses in by_file.values() {
        let configs = || uses.iter().map(|(_, used)| &used.config);
        let Some(config) = configs().max_by_key(|config| config.applied.len()) else { continue };
        lines.push(headline(config));
        let mut lists: Vec<(String, BTreeSet<String>)> = Vec::new();
        let mut add = |label: String, keys: BTreeSet<String>| match lists
            .iter_mut()
            .find(|(other, _)| *other == label)
        {
            Some((_, listed)) => listed.extend(keys),
            None => lists.push((label, keys)),
        };
        for (scenario, used) in uses {
            let server = format!("{} {}", config.broker, used.pin);
            let (removed, unknown) = unknown_keys(used, &all);
            add(format!("{server} no longer knows"), removed);
            add(format!("the broker of {server} does not know"), unknown);
            add(format!("{scenario} needs its own value of"), used.overridden.clone());
            add(String::from("lowered to fit the nodes"), used.lowered.clone());
        }
        // A terminal has no room for the applied keys.
        if detail == Detail::Full {
            add(String::from("applied"), config.applied.keys().cloned().collect());
        }
        // A value can be the default of only one version.
        for (reason, keys) in configs().flat_map(|config| &config.left_out) {
            if let Some(description) = describe(*reason) {
                add(format!("left out, {description}"), keys.clone());
            }
        }
        lists.retain(|(_, keys)| !keys.is_empty());
        lines
            .extend(lists.iter().map(|(label, keys)| format!("{label}: {}", list(keys, max_keys))));
        let pins = BTreeSet::from_iter(uses.iter().map(|(_, used)| &used.pin));
        let unasked = pins.into_iter().filter(|pin| answer_of(pin, &all).is_none());
        lines.extend(unasked.map(|pin| {
            format!("{} {pin} did not list its keys, so none was checked", config.broker)
        }));
    }
    lines
}

fn answer_of<'a>(pin: &str, all: &[&'a UsedConfig]) -> Option<&'a UsedConfig> {
    all.iter().copied().find(|used| used.pin == pin && used.unknown.is_some())
}

/// The keys that only the version before the upgrade has, and the others that this version lacks.
fn unknown_keys(used: &UsedConfig, all: &[&UsedConfig]) -> (BTreeSet<String>, BTreeSet<String>) {
    let old = used.upgraded_from.as_ref().and_then(|pin| answer_of(pin, all));
    let was_known = |key: &String| {
        old.is_some_and(|old| {
            old.config.keys().any(|listed| listed == key)
                && old.unknown.iter().all(|unknown| !unknown.contains(key))
        })
    };
    let (removed, mut others): (BTreeSet<String>, BTreeSet<String>) =
        used.unknown.iter().flatten().cloned().partition(was_known);
    others.retain(|key| is_for_broker(&used.config, key));
    (removed, others)
}

/// A key can be a bookie's, or a plugin's if it is left out. No version of the broker has those.
fn is_for_broker(config: &ServerConfig, key: &String) -> bool {
    let reason = config.left_out.iter().find(|(_, keys)| keys.contains(key));
    match reason.map(|(reason, _)| reason) {
        None => !is_bookie_setting(key),
        Some(Reason::Security | Reason::Plugin | Reason::FreeText | Reason::Unrecognized) => false,
        Some(_) => config.broker == BrokerKind::Kafka,
    }
}

/// `None` if the user's files change nothing with these keys.
fn describe(reason: Reason) -> Option<&'static str> {
    Some(match reason {
        Reason::Security => "security",
        Reason::Precondition => "preconditions of the scenarios",
        Reason::Plugin => "plugins",
        Reason::Address => "addresses and roles",
        Reason::Path => "paths",
        Reason::Size => "sizes",
        Reason::FreeText => "no number, boolean or keyword",
        Reason::Empty => "empty values",
        Reason::Unrecognized => "no setting, or possibly part of a wrapped value",
        Reason::Standalone => "only in runs on a standalone server",
        Reason::Default | Reason::Unset => return None,
    })
}

fn list(keys: &BTreeSet<String>, max_keys: usize) -> String {
    let shown = Vec::from_iter(keys.iter().take(max_keys).map(String::as_str)).join(", ");
    match keys.len().saturating_sub(max_keys) {
        0 => shown,
        more => format!("{shown} and {more} more in summary.md"),
    }
}
