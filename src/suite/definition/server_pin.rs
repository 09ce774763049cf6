//! Parses server pins, which may include a container image, and compares them with reported
//! versions and with version ranges.

use crate::names::ServerKind;
use crate::names::syntax::is_image_reference;
use crate::suite::definition::pins::is_pin;
use crate::suite::definition::version_range::{RangeCoverage, VersionRange};

pub(crate) const IMAGE_HELP: &str =
    "write `IMAGE:VERSION` with an optional `@sha256:…`, or `VERSION=IMAGE` for any other tag";

/// Suffixes that are part of the version. Any other suffix labels an image.
const PRE_RELEASES: [&str; 5] = ["alpha", "beta", "m", "rc", "snapshot"];

/// The version and the image of `IMAGE:VERSION[@DIGEST]` or `VERSION=IMAGE`.
pub(crate) fn split_version_and_image(text: &str) -> Option<(&str, &str)> {
    let (version, image) = text.split_once('=').or_else(|| {
        let without_digest = text.split('@').next()?;
        let (_, tag) = without_digest.rsplit_once(':')?;
        Some((tag, text))
    })?;
    (is_pin(version) && is_image_reference(image)).then_some((version, image))
}

/// Whether the pin was meant to include an image, even if it is invalid.
pub(crate) fn looks_like_image(text: &str) -> bool {
    text.contains([':', '/', '@', '='])
}

/// The pin without its image, as it appears in ids.
pub(crate) fn version(text: &str) -> &str {
    split_version_and_image(text).map_or(text, |(version, _)| version)
}

/// Whether the version that a server reports matches its pin.
pub(crate) fn matches(reported: &str, pin: &str) -> bool {
    let (numbers, suffix) = pin.split_once('-').unwrap_or((pin, ""));
    let label = suffix.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    // Apache promotes a release candidate unchanged, so it already has the final version number.
    let is_promoted_candidate = label.eq_ignore_ascii_case("rc") && reported == numbers;
    if reported == pin || is_promoted_candidate {
        return true;
    }
    if PRE_RELEASES.iter().any(|pre_release| pre_release.eq_ignore_ascii_case(label)) {
        return false;
    }
    let is_release_line = numbers.split('.').count() < 3;
    let rest = reported.strip_prefix(numbers);
    rest.is_some_and(|rest| rest.is_empty() || (is_release_line && rest.starts_with('.')))
}

/// How many of a pin's versions are in a range. Two numbers are a release line of a broker, but one
/// release of PostgreSQL.
pub(crate) fn coverage(range: &VersionRange, server: ServerKind, pin: &str) -> RangeCoverage {
    let numbers = numbers(pin);
    if server == ServerKind::Postgres || numbers.split('.').count() != 2 {
        range.coverage_of(numbers)
    } else {
        range.coverage_of_line(numbers)
    }
}

/// Whether a pin is a later release than all that `other` matches. A broker's vendor can have its
/// own major versions, such as 7.9 for Kafka 3.9, so those of two distributions have no order.
pub(crate) fn is_newer(server: ServerKind, pin: &str, other: &str) -> bool {
    let major = |pin: &str| numbers(pin).split('.').next().map(str::to_owned);
    let has_same_numbering = server == ServerKind::Postgres
        || major(pin) == major(other)
        || distribution(pin) == distribution(other);
    let later = format!(">{}", numbers(other)).parse::<VersionRange>();
    has_same_numbering && later.is_ok_and(|range| range.contains(numbers(pin)) == Some(true))
}

/// The pin's version without its suffix.
fn numbers(pin: &str) -> &str {
    version(pin).split('-').next().unwrap_or_default()
}

/// The repository of the pin's image, or else its label. `None` for upstream's release.
fn distribution(pin: &str) -> Option<&str> {
    if let Some((_, image)) = split_version_and_image(pin) {
        let without_digest = image.split('@').next()?;
        return Some(without_digest.rsplit_once(':').map_or(without_digest, |(name, _)| name));
    }
    let (_, suffix) = pin.split_once('-')?;
    let label = suffix.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    let is_pre_release = PRE_RELEASES.iter().any(|listed| listed.eq_ignore_ascii_case(label));
    (!is_pre_release).then_some(label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_versions_of_one_numbering_have_an_order() {
        for (server, newer, older) in [
            (ServerKind::Kafka, "4.10.0", "4.9.1"),
            (ServerKind::Kafka, "acme/kafka:4.3.1", "4.1"),
            (ServerKind::Kafka, "acme/kafka:8.0.0", "acme/kafka:7.9.0"),
            (ServerKind::Pulsar, "5.0.0-M1", "4.2.4"),
            (ServerKind::Postgres, "17-alpine3.22", "15"),
        ] {
            assert!(is_newer(server, newer, older) && !is_newer(server, older, newer), "{newer}");
        }
        for (one, other) in [("4.3.1", "4.3"), ("7.9.0-ccs", "4.3.1"), ("acme/k:7.9.0", "4.3.1")] {
            let is_ordered = |pin, other| is_newer(ServerKind::Kafka, pin, other);
            assert!(!is_ordered(one, other) && !is_ordered(other, one), "{one}");
        }
    }

    #[test]
    fn the_version_comes_from_the_tag_or_precedes_the_image() {
        let digest = format!("sha256:{}", "0".repeat(64));
        let full = format!("localhost:5000/kafka:4.3.1@{digest}");
        assert_eq!(split_version_and_image(&full), Some(("4.3.1", full.as_str())));
        assert_eq!(split_version_and_image("4.3=acme/stream:9"), Some(("4.3", "acme/stream:9")));
        let untagged = format!("kafka@{digest}");
        for text in ["4.3.1", "kafka:latest", "localhost:5000/kafka", "4.3=", untagged.as_str()] {
            assert_eq!(split_version_and_image(text), None, "{text}");
        }
    }

    #[test]
    fn a_label_is_ignored_but_a_pre_release_is_not() {
        for (pin, matching, different) in [
            ("4.3", "4.3.1", "4.30.1"),
            ("4.3.1", "4.3.1", "4.3.10"),
            ("4.3.1", "4.3.1", "4.3.1.2"),
            ("4.3.1", "4.3.1", "4.3.1-rc1"),
            ("17-alpine3.22", "17.5", "16.9"),
            ("17.5-bookworm", "17.5", "17.6"),
            ("7.9.0-ccs", "7.9.0-ccs", "7.9.0-ce"),
            ("5.0.0-M1", "5.0.0-M1", "5.0.0"),
            ("4.4.0-SNAPSHOT", "4.4.0-SNAPSHOT", "4.4.0"),
        ] {
            assert!(matches(matching, pin) && !matches(different, pin), "{pin}");
        }
    }

    #[test]
    fn a_release_candidate_may_report_its_final_version() {
        for pin in ["4.4.0-rc0", "4.4.0-rc12", "4.4.0-RC1", "4.4.0-rc.1"] {
            assert!(matches("4.4.0", pin) && matches(pin, pin), "{pin}");
            for reported in ["4.4.1", "4.4.0.1", "4.4", "4.4.0-rc2", "4.4.0-SNAPSHOT"] {
                assert!(!matches(reported, pin), "{reported} for {pin}");
            }
        }
    }

    #[test]
    fn a_release_line_can_be_partly_in_a_range() {
        for (range, server, pin, expected) in [
            ("<4.3.1", ServerKind::Kafka, "4.3", RangeCoverage::Part),
            ("=4.3.1", ServerKind::Kafka, "4.3", RangeCoverage::Part),
            ("<=4.3", ServerKind::Kafka, "acme/kafka:4.3", RangeCoverage::All),
            (">4.3", ServerKind::Kafka, "4.3", RangeCoverage::Nothing),
            (">=17.5", ServerKind::Postgres, "17-alpine3.22", RangeCoverage::Part),
        ] {
            let range: VersionRange = range.parse().expect("a range");
            assert_eq!(coverage(&range, server, pin), expected, "{pin} in {range}");
        }
    }
}
