//! Tells from its name that a topic is meant for failed messages. Traffic decides wherever it can,
//! but it cannot tell a DLQ that has a listener from a retry topic.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    DeadLetters,
    Retries,
    /// Failed messages, or a business result such as `payment-failed`.
    Errors,
}

/// The first match wins, because `orders-retry-dlt` is a DLQ.
const WORDS: [(Purpose, &str); 3] = [
    (Purpose::DeadLetters, "dlq dlt dead deadletter deadletters parkinglot poison quarantine"),
    (Purpose::Retries, "retry retries"),
    (Purpose::Errors, "error errors failed failure failures invalid rejected rejects malformed"),
];

pub(crate) fn purpose_of(topic: &str) -> Option<Purpose> {
    let words = words_of(topic.rsplit('/').next().unwrap_or(topic));
    let is_in_name = |wanted: &str| words.split(' ').any(|word| word == wanted);
    WORDS.iter().find(|(_, list)| list.split(' ').any(is_in_name)).map(|(purpose, _)| *purpose)
}

/// In lower case, with spaces for punctuation and digits, and between the words of camel case.
fn words_of(name: &str) -> String {
    let mut words = String::new();
    let mut follows_lower_case = false;
    for character in name.chars() {
        if follows_lower_case && character.is_ascii_uppercase() {
            words.push(' ');
        }
        follows_lower_case = character.is_ascii_lowercase();
        words.push(if character.is_alphabetic() { character.to_ascii_lowercase() } else { ' ' });
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_of_the_local_name_count() {
        for (topic, purpose) in [
            ("{topic}.DLT", Some(Purpose::DeadLetters)),
            ("ordersDeadLetter", Some(Purpose::DeadLetters)),
            ("orders-retry-dlt", Some(Purpose::DeadLetters)),
            ("orders_retry5s", Some(Purpose::Retries)),
            ("payment-failed", Some(Purpose::Errors)),
            ("deadlines", None),
            ("shop/errors/orders", None),
        ] {
            assert_eq!(purpose_of(topic), purpose, "{topic}");
        }
    }
}
