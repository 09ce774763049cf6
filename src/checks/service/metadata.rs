//! Recognises the fields of a message that describe its delivery instead of its event. Fault-free
//! runs can agree on them, but a retry or a second publish rightly changes or adds them.

use crate::checks::completion::limits::{DELIVERY_WORDS, FAILURE_WORDS};
use crate::evidence::event::table::TableKind;

/// A dead letter may wrap the original message, so the outermost fields of its value count too.
pub(super) fn is_delivery_metadata(kind: TableKind, column: &str) -> bool {
    match (kind, column.split_once('.')) {
        (TableKind::Output, Some(("headers", name))) => contains_any(name, &[DELIVERY_WORDS]),
        (TableKind::Dlq, Some(("headers", name))) => {
            contains_any(name, &[DELIVERY_WORDS, FAILURE_WORDS])
        }
        (TableKind::Dlq, Some(("value", path))) => {
            let outermost = path.split('.').next().unwrap_or(path);
            contains_any(outermost, &[DELIVERY_WORDS, FAILURE_WORDS])
        }
        _ => false,
    }
}

pub(super) fn contains_any(name: &str, word_lists: &[&str]) -> bool {
    let mut plain = name.to_ascii_lowercase();
    plain.retain(|character| character.is_ascii_alphanumeric());
    word_lists.iter().flat_map(|list| list.split(' ')).any(|word| plain.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_metadata_only_in_a_dead_letter() {
        for (column, in_output, in_dlq) in [
            ("headers.kafka_dlt-original-timestamp", true, true),
            ("headers.kafka_deliveryAttempt", true, true),
            ("headers.ORIGIN_MESSAGE_ID", true, true),
            ("headers.RECONSUMETIMES", true, true),
            ("headers.traceparent", true, true),
            ("headers.error", false, true),
            ("value.attempts", false, true),
            ("value.error.message", false, true),
            ("value.payload.reason", false, false),
            ("headers.delivery-method", false, false),
            ("key", false, false),
        ] {
            assert_eq!(is_delivery_metadata(TableKind::Output, column), in_output, "{column}");
            assert_eq!(is_delivery_metadata(TableKind::Dlq, column), in_dlq, "{column}");
            assert!(!is_delivery_metadata(TableKind::Database, column), "{column}");
        }
    }
}
