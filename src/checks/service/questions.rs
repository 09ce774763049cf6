//! Differences that a correct service and a bug can both cause. Only the user knows which it is, so
//! they prevent a pass, and name the setting that accepts them.

use std::collections::BTreeSet;

use super::StateSpec;
use super::risks::policy::AllowEntry;
use super::rules::Case;
use crate::names::setting_names::SettingNames;

/// Each has its table, column or risk, as a setting takes it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Question {
    #[error(
        "{0} grows once for each batch, which is right for a version but not for a \
         count of events"
    )]
    BatchVersion(String),
    #[error(
        "{0} changes after a fault or a conflict, which is right only if it records \
         attempts"
    )]
    AttemptColumn(String),
    #[error(
        "{0} gets further rows after a fault or a conflict, which is right only for a \
         log of attempts"
    )]
    AttemptLog(String),
    #[error(
        "{0} lacks one of an event's identical messages, which is right only if they \
         are copies"
    )]
    FewerCopies(String),
    #[error(
        "{0} has the value of one request under the generated id of another, which is \
         right only if it depends on their order"
    )]
    SwappedColumn(String),
    #[error("{0} grows with a copy of a message, which is right only if it is an offset")]
    OffsetColumn(String),
    #[error(
        "{0} has a heartbeat and ends with other rows, which is right only if it \
         records instances or locks"
    )]
    CheckInTable(String),
    #[error(
        "{0} has a row for each event that lacks its effects, which is right only for \
         a DLQ table"
    )]
    DeadLetterTable(String),
    #[error(
        "{table} lacks writes in a run that may have ended too soon, which is right only \
         if they are delayed"
    )]
    LateWrites { table: String, settle_s: u64 },
    #[error("{observation}")]
    Risk { entry: AllowEntry, observation: String },
}

impl Question {
    /// The entry of `ignore` that answers it.
    pub(crate) fn ignored_column(&self) -> Option<&String> {
        match self {
            Self::BatchVersion(column)
            | Self::AttemptColumn(column)
            | Self::SwappedColumn(column)
            | Self::OffsetColumn(column) => Some(column),
            Self::CheckInTable(table) => Some(table),
            _ => None,
        }
    }

    /// The entry of `allow_extra` that answers it.
    pub(crate) fn growing_table(&self) -> Option<&String> {
        match self {
            Self::AttemptLog(table) | Self::FewerCopies(table) => Some(table),
            _ => None,
        }
    }

    /// The entry of `dead_letter_tables` that answers it.
    pub(crate) fn dead_letter_table(&self) -> Option<&String> {
        if let Self::DeadLetterTable(table) = self { Some(table) } else { None }
    }

    /// The `settle_s` that answers it.
    pub(crate) fn settle_s(&self) -> Option<u64> {
        if let Self::LateWrites { settle_s, .. } = self { Some(*settle_s) } else { None }
    }
}

/// What was seen, and how to accept it.
pub(crate) fn describe(questions: &BTreeSet<Question>, names: SettingNames) -> String {
    let sentences = questions.iter().map(|question| {
        let setting = match question {
            Question::BatchVersion(_)
            | Question::AttemptColumn(_)
            | Question::SwappedColumn(_)
            | Question::OffsetColumn(_)
            | Question::CheckInTable(_) => names.ignore,
            Question::AttemptLog(_) | Question::FewerCopies(_) => names.allow_extra,
            Question::DeadLetterTable(_) => names.dead_letter_tables,
            Question::LateWrites { settle_s, .. } => {
                return format!("{question} (if it is right, set {} to {settle_s})", names.settle);
            }
            Question::Risk { entry, .. } => {
                return format!("{question} (if it is right, add `{entry}` to {})", names.allow);
            }
        };
        format!("{question} (if it is right, add it to {setting})")
    });
    Vec::from_iter(sentences).join("; ")
}

impl StateSpec {
    pub(super) fn with_answers(&self, questions: &BTreeSet<Question>) -> Self {
        let mut spec = self.clone();
        spec.ignore.extend(questions.iter().filter_map(Question::ignored_column).cloned());
        spec.allow_extra.extend(questions.iter().filter_map(Question::growing_table).cloned());
        spec
    }

    pub(super) fn has_answered(&self, question: &Question) -> bool {
        question.ignored_column().is_some_and(|column| self.ignore.contains(column))
            || question.growing_table().is_some_and(|table| self.allow_extra.contains(table))
    }
}

/// Whether the answers leave no difference in the case's table. A rule compares it again, because
/// an ignored column can also change which rows are paired.
pub(super) fn would_pass_with(questions: &BTreeSet<Question>, case: &Case<'_>) -> bool {
    let Some(run) = case.facts.finished.filter(|_| !questions.is_empty()) else { return false };
    let answered = case.spec.with_answers(questions);
    let mut versions = case.table.versions.clone();
    answered.remove_extra_rows(&mut versions);
    let remaining = answered.compare_table(&versions, run.histories).into_result();
    remaining.is_ok_and(|differences| differences.is_empty())
}
