//! Names each address that the closed network has refused, with the lines that would settle it.

use std::collections::BTreeSet;

use super::ServiceRun;
use super::explanation::{Explanation, explain};
use super::questions::yaml_list;
use super::result::InconclusiveGroup;
use crate::evidence::event::refusal::{RefusedAddress, UrlVariable};
use crate::names::setting_names::SettingNames;
use crate::suite::definition::program::ServiceSpec;
use crate::verdict::refusals::{Obstacle, describe, distinct};

/// A variable with one of these in its name lists brokers, unless it has a URL.
const BROKER_WORDS: [&str; 3] = ["BOOTSTRAP", "BROKER", "KAFKA"];

impl ServiceRun<'_> {
    pub(super) fn refusal_group(&self) -> Option<InconclusiveGroup> {
        let blocked =
            self.scenarios.iter().filter(|one| one.cell.notes.refusals.obstacle.is_some());
        let cells = Vec::from_iter(blocked.clone().map(|one| one.cell));
        let (first, others) = cells.split_first()?;
        let mut refused = self.refused_addresses();
        refused.retain(|refusal| !refusal.ignored);
        let mut lines = Vec::from_iter(refused.iter().map(|refusal| {
            let time =
                if refusal.during_events { "while it handled events" } else { "at its start" };
            format!("refused {}, {time}", describe(refusal))
        }));
        let headline = match first.notes.refusals.obstacle? {
            Obstacle::MissingEffect => "an effect may go to an address outside the run",
            Obstacle::UnusableService => {
                let consequence = explain(first);
                lines.push(format!("after that, {}: {}", consequence.headline, consequence.reason));
                "the service may need an address outside the run"
            }
        };
        let is_generated = SettingNames::of_property(&first.property) == SettingNames::FLAGS;
        let place = if is_generated { "the service file, or pass its flag" } else { "`program`" };
        let mut programs = blocked.filter_map(|one| one.unit).flat_map(|unit| unit.services());
        let program = programs.next().cloned().unwrap_or_default();
        let explanation = Explanation {
            headline,
            reason: lines.join("\n"),
            next_step: format!("for each address, put one of these in {place}"),
        };
        Some(InconclusiveGroup {
            cause: first.cause,
            reason: explanation.reason.clone(),
            next_step: explanation.next_step.clone(),
            explanation,
            settings: setting_lines(&program, &refused, is_generated),
            scenario: self.scenario(first),
            also_in: self.scenarios_of(others),
            rerun: None,
        })
    }

    /// The addresses that the user has opened, and the refused ones.
    pub(super) fn untested_addresses(&self) -> impl Iterator<Item = String> {
        let units = self.scenarios.iter().filter_map(|one| one.unit);
        let programs = units.flat_map(|unit| unit.services());
        let opened = BTreeSet::from_iter(programs.flat_map(|program| program.reach.clone()));
        let opened = Vec::from_iter(opened).join(", ");
        let outside_effects = (!opened.is_empty())
            .then(|| format!("effects behind `reach` that no probe reads: {opened}"));
        self.untested_refusals().into_iter().chain(outside_effects)
    }

    /// The refused addresses that no inconclusive group names.
    fn untested_refusals(&self) -> Option<String> {
        let has_group = self.report.cells.iter().any(|cell| cell.notes.refusals.obstacle.is_some());
        let mut refused = self.refused_addresses();
        refused.retain(|refusal| refusal.ignored || !has_group);
        let described = Vec::from_iter(refused.iter().map(describe)).join(", ");
        (!refused.is_empty()).then(|| format!("connections that were refused: {described}"))
    }

    fn refused_addresses(&self) -> Vec<RefusedAddress> {
        distinct(self.notes().flat_map(|notes| &notes.refusals.addresses))
    }
}

/// A key can occur only once, so each list repeats the entries that it already has.
fn setting_lines(service: &ServiceSpec, refused: &[RefusedAddress], is_file: bool) -> Vec<String> {
    let mut endpoints = Vec::from_iter(service.http.iter().map(|endpoint| endpoint.name.clone()));
    let mut variables = Vec::new();
    let unknown =
        [UrlVariable { name: String::from("YOUR_VARIABLE"), scheme: String::from("http") }];
    let mut urls = BTreeSet::from_iter(refused.iter().flat_map(|refusal| &refusal.variables));
    if refused.iter().any(|refusal| refusal.variables.is_empty()) {
        urls.extend(&unknown);
    }
    for UrlVariable { name, scheme } in urls {
        let placeholder = match scheme.as_str() {
            "postgres" | "postgresql" => String::from("{database}"),
            "jdbc:postgresql" => String::from("{jdbc_url}"),
            "pulsar" | "pulsar+ssl" => String::from("{broker}"),
            "" if BROKER_WORDS.iter().any(|word| name.contains(word)) => String::from("{broker}"),
            "http" | "https" => {
                let endpoint = format!("api{}", endpoints.len() + 1);
                let placeholder = format!("{{http:{endpoint}}}");
                endpoints.push(endpoint);
                placeholder
            }
            _ => continue,
        };
        variables.push(format!("{name}: '{placeholder}'"));
    }
    let mut lines = Vec::new();
    if !variables.is_empty() {
        let entries = variables.join(", ");
        lines.push(format!("env: {{{entries}}}  # add to env, to use the run's own server"));
    }
    if endpoints.len() > service.http.len() {
        let entries = endpoints
            .iter()
            .map(|name| if is_file { name.clone() } else { format!("{{name: {name}}}") });
        let list = Vec::from_iter(entries).join(", ");
        lines.push(format!("http: [{list}]  # with that, for an HTTP API"));
    }
    let list_with = |present: &[String]| {
        yaml_list(present.iter().chain(refused.iter().map(|refusal| &refusal.address)))
    };
    let ignore_key = if is_file { "ignore-address" } else { "ignore_addresses" };
    let ignored = list_with(&service.ignore_addresses);
    lines.push(format!(
        "reach: {}  # or allow it, if tests may change it",
        list_with(&service.reach)
    ));
    lines.push(format!("{ignore_key}: {ignored}  # or declare it unimportant, like telemetry"));
    lines
}
