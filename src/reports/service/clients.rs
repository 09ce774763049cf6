//! Names the client libraries of each service, in one run or in two.

use std::collections::BTreeSet;

use crate::names::client_software::Library;
use crate::reports::wording::distinct;
use crate::verdict::clients::Libraries;

pub(in crate::reports) fn list(libraries: &[Library]) -> String {
    Vec::from_iter(libraries.iter().map(ToString::to_string)).join(", ")
}

pub(super) fn describe(all: &Libraries) -> Vec<String> {
    by_service(all.iter().map(|(service, libraries)| (service, list(libraries))).collect())
}

/// Such as `librdkafka 2.12.1 → 2.16.0`.
pub(in crate::reports) fn compare(old: &Libraries, new: &Libraries) -> Vec<String> {
    let mut texts = Vec::new();
    for service in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let text = match (old.get(service), new.get(service)) {
            (Some(old), Some(new)) => compare_lists(old, new),
            (Some(old), None) => format!("{} → not recorded", list(old)),
            (None, Some(new)) => format!("not recorded → {}", list(new)),
            (None, None) => continue,
        };
        texts.push((service, text));
    }
    by_service(texts)
}

/// Services with the same text share a line. A single service is not named.
fn by_service(texts: Vec<(&String, String)>) -> Vec<String> {
    if let [(_, text)] = texts.as_slice() {
        return vec![text.clone()];
    }
    let lines = texts.iter().map(|(_, text)| {
        let services = texts.iter().filter(|(_, other)| other == text);
        let names = Vec::from_iter(services.map(|(service, _)| service.as_str())).join(", ");
        format!("{names}: {text}")
    });
    distinct(lines)
}

fn compare_lists(old: &[Library], new: &[Library]) -> String {
    if old.len() != new.len() {
        return format!("{} → {}", list(old), list(new));
    }
    Vec::from_iter(old.iter().zip(new).map(|(old, new)| compare_pair(old, new))).join(", ")
}

fn compare_pair(old: &Library, new: &Library) -> String {
    if old == new {
        return format!("{new} on both sides");
    }
    let has_same_parts = old.product == new.product
        && old.version.is_some() == new.version.is_some()
        && old.native.is_some() == new.native.is_some();
    if !has_same_parts {
        return format!("{old} → {new}");
    }
    let mut parts = Vec::from_iter(new.product.clone().filter(|_| new.version.is_none()));
    for (before, after) in old.releases().into_iter().zip(new.releases()) {
        let is_same = before == after;
        parts.push(if is_same {
            after.to_string()
        } else {
            format!("{before} → {}", after.version)
        });
    }
    parts.join(" with ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::client_software::Software;

    fn services(entries: &[(&str, &str, &str)]) -> Libraries {
        let entry = |(service, name, version): &(&str, &str, &str)| {
            let software = Software::of_api_versions(name.as_bytes(), version.as_bytes());
            (String::from(*service), vec![software.library()])
        };
        entries.iter().map(entry).collect()
    }

    #[test]
    fn a_comparison_names_both_versions_or_says_that_they_are_the_same() {
        let python = "confluent-kafka-python";
        for ((old_name, old), (new_name, new), expected) in [
            (("librdkafka", "2.12.1"), ("librdkafka", "2.16.0"), "librdkafka 2.12.1 → 2.16.0"),
            (("kgo", "v1.22.6"), ("kgo", "v1.22.6"), "franz-go 1.22.6 on both sides"),
            (("sarama", "dev"), ("kgo", "v1.22.6"), "sarama (sends no version) → franz-go 1.22.6"),
            (
                (python, "2.16.0-rdkafka-2.16.0"),
                (python, "2.16.2-rdkafka-2.16.0"),
                "confluent-kafka 2.16.0 → 2.16.2 with librdkafka 2.16.0",
            ),
        ] {
            let old = services(&[("consumer", old_name, old)]);
            let new = services(&[("consumer", new_name, new)]);
            assert_eq!(compare(&old, &new), [expected]);
        }
    }

    #[test]
    fn a_run_without_a_record_does_not_claim_that_nothing_was_sent() {
        let none = Libraries::new();
        assert!(describe(&none).is_empty() && compare(&none, &none).is_empty());
        let new = services(&[("consumer", "kgo", "v1.22.6")]);
        assert_eq!(compare(&none, &new), ["not recorded → franz-go 1.22.6"]);
    }

    #[test]
    fn each_service_of_a_pipeline_is_named() {
        let pipeline = services(&[("a", "kgo", "v1.22.6"), ("b", "", ""), ("c", "kgo", "v1.22.6")]);
        let expected = ["a, c: franz-go 1.22.6", "b: a client that sends no name or version"];
        assert_eq!(describe(&pipeline), expected);
    }
}
