//! Outputs that are read as tables. A history has only the last message of each key, and the number
//! of messages says nothing, because the service may leave out any that a later one replaces.

use super::{StateSpec, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind};

impl StateSpec {
    pub(crate) fn is_table_topic(&self, table: &Table) -> bool {
        self.table_topics.iter().any(|topic| is_output(table, topic))
    }

    pub(super) fn unknown_table_topic(&self, reference: &History) -> Option<&String> {
        let mut topics = self.table_topics.iter();
        topics.find(|topic| !recorded_tables(reference).any(|table| is_output(table, topic)))
    }
}

fn is_output(table: &Table, topic: &str) -> bool {
    table.kind == TableKind::Output && table.aliases.iter().any(|alias| alias == topic)
}

#[cfg(test)]
mod tests {
    use super::super::message_tests::topic;
    use super::super::tests::history_from;
    use super::*;
    use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
    use crate::names::setting_names::SettingNames;

    /// Without a promised order.
    fn judge(spec: &StateSpec, rows: &str) -> FindingResult {
        let history = |rows: &str, writes: u64| {
            let primary_key = vec![String::from("key")];
            let table = Table { primary_key, writes, ..topic(TableKind::Output, rows) };
            history_from(&[table], None, &[])
        };
        let reference = history("key=k-1 value=7", 10);
        spec.compare(&history(rows, 1), [&reference; 2], false, SettingNames::KEYS).0.result
    }

    #[test]
    fn fewer_messages_pass_and_a_withheld_event_is_no_reordering() {
        let spec = StateSpec { table_topics: vec!["replies".into()], ..StateSpec::default() };
        assert_eq!(judge(&spec, "key=k-1 value=7"), Holds);
        assert_eq!(judge(&spec, "key=k-1 value=5"), Indeterminate);
        assert_eq!(judge(&StateSpec { withheld: Some(7), ..spec }, "key=k-1 value=5"), Violated);
    }

    #[test]
    fn a_table_topic_must_be_an_output() {
        let spec = StateSpec { table_topics: vec!["totals".into()], ..StateSpec::default() };
        assert_eq!(judge(&spec, "key=k-1 value=7"), Indeterminate);
    }
}
