//! Finds a topic name for a subscription by pattern, if the project has no matching topic.

use regex::Regex;

/// Applied in order, these turn a common pattern into one of its matches.
const SIMPLIFICATIONS: [(&str, &str); 7] = [
    (r"\((?:\?:)?([^()|]*)[^()]*\)", "$1"),
    (r"\|.*", ""),
    (r"\[\^[^\]]*\]|\\w", "a"),
    (r"\\d", "1"),
    (r"\[(.)[^\]]*\]", "$1"),
    (r"\.[*+]", "ackproof"),
    (r"[\\^$*+?]", ""),
];

/// Brokers match the whole name.
pub(super) fn is_match(pattern: &str, topic: &str) -> bool {
    Regex::new(&format!("^(?:{pattern})$")).is_ok_and(|regex| regex.is_match(topic))
}

pub(super) fn example(pattern: &str) -> Option<String> {
    let mut name = pattern.to_owned();
    for (syntax, text) in SIMPLIFICATIONS {
        name = Regex::new(syntax).ok()?.replace_all(&name, text).into_owned();
    }
    (!name.is_empty() && is_match(pattern, &name)).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_matches_its_pattern_or_is_not_given() {
        for (pattern, expected) in [
            (r"(^orders\..*)|(^refunds)", Some("orders.ackproof")),
            (r"shop-(eu|us)-[a-z]+\.v\d+$", Some("shop-eu-a.v1")),
            ("shop/eu/orders-.+", Some("shop/eu/orders-ackproof")),
            (r"orders-\d{4}", None),
            ("(", None),
        ] {
            assert_eq!(example(pattern).as_deref(), expected, "{pattern}");
        }
    }
}
