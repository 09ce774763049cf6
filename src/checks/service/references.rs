//! Decides whether a fault-free run can serve as a reference: it has effects, and every table that
//! the user has named.

use super::dead_letters::dlq_events;
use super::{StateSpec, recorded_tables};
use crate::checks::format_ids;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Table, TableKind};
use crate::names::setting_names::SettingNames;

/// Why the runner found that the service cannot be tested, even if it finished its work.
fn service_problem(history: &History) -> Option<&String> {
    history.events().find_map(|event| match event {
        Event::Trouble { place, detail, .. } if place == "program" => Some(detail),
        _ => None,
    })
}

impl StateSpec {
    pub(super) fn is_effect(&self, table: &Table) -> bool {
        self.judges(table) && table.kind != TableKind::Dlq
    }

    /// Whether the user has named this table as an effect, and it has had no write.
    pub(crate) fn lacks_declared_effect(&self, table: &Table) -> bool {
        let is_named = table.kind != TableKind::Database || !self.tables.is_empty();
        self.is_effect(table) && is_named && table.writes == 0
    }

    /// Why a fault-free run cannot serve as a reference.
    pub(super) fn unusable_reason(
        &self,
        reference: &History,
        names: SettingNames,
    ) -> Option<String> {
        if let Some(problem) = service_problem(reference) {
            return Some(problem.clone());
        }
        if let Some(problem) = self.unknown_name(reference, names) {
            return Some(problem);
        }
        let judged = Vec::from_iter(recorded_tables(reference).filter(|one| self.is_effect(one)));
        if judged.iter().all(|table| table.writes == 0 || table.purpose.is_some())
            && let Some(caveat) = self.unjudged_keys(&[reference]).first()
        {
            let fix = format!("name the keys that have them in {}", names.tables);
            return Some(format!("no effects were found, and {caveat}; {fix}"));
        }
        // The user may accept a change of the only table.
        let is_accepted =
            |table: &Table| self.accepted.iter().any(|name| table.resolve_selector(name).is_some());
        let mut accepted = recorded_tables(reference).filter(|table| is_accepted(table));
        if judged.iter().all(|table| table.writes == 0) && accepted.all(|table| table.writes == 0) {
            return Some(String::from(
                "the service wrote nothing to the judged tables without faults; check the message \
                 template, its database settings and its log",
            ));
        }
        if let Some(idle) = judged.iter().find(|table| self.lacks_declared_effect(table)) {
            return Some(format!("the service wrote nothing to {} without faults", idle.label()));
        }
        let dead_lettered = dlq_events(recorded_tables(reference));
        let has_dlq = recorded_tables(reference).any(|table| table.kind == TableKind::Dlq);
        let mut poison = reference.planned_events().filter(|planned| planned.poison && has_dlq);
        let missing = poison.find(|planned| !dead_lettered.contains(&planned.event))?;
        Some(format!(
            "poison message {} was not found in the DLQ without faults; check the DLQ name, and \
             that the dead letter keeps the event id",
            missing.event
        ))
    }

    fn unknown_name(&self, reference: &History, names: SettingNames) -> Option<String> {
        let known = format_ids(&Vec::from_iter(recorded_tables(reference).map(Table::label)));
        for (setting, selectors) in [
            (names.tables, &self.tables),
            (names.ignore, &self.ignore),
            (names.dead_letter_tables, &self.dead_letter_tables),
        ] {
            let is_unknown = |name: &&String| {
                !self.accepted.contains(name)
                    && recorded_tables(reference)
                        .all(|table| table.resolve_selector(name).is_none())
            };
            if let Some(name) = selectors.iter().find(is_unknown) {
                return Some(format!(
                    "unknown table or column `{name}` in {setting}; tables: {known}"
                ));
            }
        }
        if let Some(name) = self.unknown_extra_table(reference) {
            let setting = names.allow_extra;
            return Some(format!("unknown table `{name}` in {setting}; tables: {known}"));
        }
        let topic = self.unknown_table_topic(reference)?;
        Some(format!("`{topic}` in `table_topics` is not among the `outputs`"))
    }
}
