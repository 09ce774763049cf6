//! The page on which a change board decides about an upgrade of a server. HTML and Markdown lay out
//! all of it, and the terminal its answer. Renderers escape its text.

mod answer;
mod changes;
pub(in crate::reports) mod steps;

use std::collections::BTreeSet;

use self::steps::Steps;
use super::ServiceRun;
use super::facts::UpgradeFacts;
use super::result::ServiceResult;
use super::sections::{Section, verdict_section};
use crate::names::Outcome;
use crate::reports::service_details::service_name;

const PRINTED_GAPS: usize = 12;

/// Its fields are in the order of the page.
#[derive(Debug, Clone)]
pub(crate) struct Rehearsal {
    /// A pass is "go", a failure "no go", and an inconclusive result "no decision".
    pub(in crate::reports) outcome: Outcome,
    /// Such as `Kafka 4.3.1 → 4.4.0: GO`.
    pub(in crate::reports) headline: String,
    /// Whether the rollback works, and the reasons for the outcome.
    pub(in crate::reports) answer: Vec<Field>,
    pub(in crate::reports) steps: Steps,
    pub(in crate::reports) lists: Vec<List>,
    /// What ran: the images, the clients and the command.
    setup: Vec<Field>,
}

/// A label and its text, which can have code between backticks.
pub(in crate::reports) type Field = (&'static str, String);

#[derive(Debug, Clone)]
pub(in crate::reports) struct List {
    pub title: &'static str,
    /// The most important are first. Never empty: an item says why there is no other.
    pub items: Vec<String>,
    /// Paper has room for this many.
    pub max_printed: usize,
}

impl Rehearsal {
    pub(in crate::reports) const STEPS_TITLE: &str = "Steps";
    pub(in crate::reports) const SETUP_TITLE: &str = "What ran";

    /// `None` unless the run is one of `try --upgrade`.
    pub(super) fn new(run: &ServiceRun<'_>, result: &ServiceResult) -> Option<Self> {
        let upgrade = run.facts.upgrade.as_ref()?;
        let (outcome, answer) = answer::decide(run, result, upgrade);
        let decision = match outcome {
            Outcome::Pass => "GO",
            Outcome::Fail => "NO GO",
            _ => "NO DECISION",
        };
        let UpgradeFacts { from, to, .. } = upgrade;
        let mut gaps = result.not_tested.clone();
        gaps.extend(result.allowed.iter().map(|entry| format!("a risk that you allow: `{entry}`")));
        let lists = vec![
            changes::settings(run.report, upgrade),
            changes::defects(upgrade),
            List { title: "Not rehearsed", items: gaps, max_printed: PRINTED_GAPS },
        ];
        Some(Self {
            outcome,
            headline: format!("{} {from} → {to}: {decision}", upgrade.product()),
            answer,
            steps: Steps::of(run.report),
            lists,
            setup: setup(run, upgrade),
        })
    }

    /// What ran. The root hash covers the verdicts, so it is known only after this page is made.
    pub(in crate::reports) fn setup(&self, root_hash: &str) -> Vec<Field> {
        let mut fields = self.setup.clone();
        fields.push(("Root hash", format!("`{root_hash}`")));
        fields
    }

    pub(super) fn answer_section(&self) -> Section {
        let heading = Some((self.outcome, self.headline.clone()));
        let mut section = Section { heading, fields: Vec::new() };
        for (label, text) in &self.answer {
            section.text(label, text);
        }
        section
    }
}

fn setup(run: &ServiceRun<'_>, upgrade: &UpgradeFacts) -> Vec<Field> {
    let info = &run.report.run;
    let image = |version: &str| {
        let mut servers = info.servers.iter().filter(|server| server.kind == upgrade.server);
        match servers.find(|server| server.pin == version) {
            Some(server) => format!("`{}` ({})", server.image, server.digest),
            None => String::from("not started"),
        }
    };
    let units = run.scenarios.iter().filter_map(|scenario| scenario.unit);
    let loads = units.clone().filter_map(|unit| unit.load_check());
    let limits = loads.map(|load| load.describe_limits()).max_by_key(Vec::len).unwrap_or_default();
    let services = BTreeSet::from_iter(units.filter_map(service_name));
    let services = Vec::from_iter(services.iter().map(|name| format!("`{name}`")));
    let clients = super::clients::describe(&run.report.clients.new);
    let verdict = verdict_section(run.report).heading.map(|(_, text)| text);
    let mut fields = vec![
        ("Limits", if limits.is_empty() { "none on delays".into() } else { limits.join(", ") }),
        ("Old image", image(&upgrade.from)),
        ("New image", image(&upgrade.to)),
        ("Service", services.join(", ")),
        ("Clients", if clients.is_empty() { "none connected".into() } else { clients.join("; ") }),
        ("Command", format!("`{}`", upgrade.command)),
        ("Run", format!("started {} by ackproof {}", info.started, info.ackproof)),
        ("Scenarios", verdict.unwrap_or_default()),
    ];
    fields.retain(|(_, text)| !text.is_empty());
    fields
}
