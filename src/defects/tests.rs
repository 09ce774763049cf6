//! Checks every record, and the standing of the versions around each boundary.

use std::collections::BTreeSet;
use std::path::Path;

use super::Standing::{Affected, NotAffected, Untested};
use super::versions::{Versions, release_numbers};
use super::*;
use crate::suite::definition::pins::compile_glob;
use crate::suite::definition::version_range::VersionRange;
use crate::suite::definition::vocabulary::is_url;
use crate::suite::{self, scenario_id};

fn defect(id: &str) -> &'static Defect {
    all().iter().find(|defect| defect.id == id).unwrap()
}

fn file_names(folder: &str) -> BTreeSet<String> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    let files = entries.filter(|entry| entry.path().is_file());
    files.map(|entry| entry.file_name().into_string().unwrap()).collect()
}

#[test]
fn every_file_of_records_is_embedded() {
    let embedded = BTreeSet::from_iter(all().iter().map(|one| format!("{}.yaml", one.product)));
    assert_eq!(embedded, file_names("fixtures/embedded/defects"));
}

#[test]
fn every_record_is_complete() {
    let mut ids = BTreeSet::new();
    for defect in all() {
        let Defect { id, reproduction, .. } = defect;
        assert!(ids.insert(id), "{id} is duplicated");
        assert!(id.chars().all(|c| c.is_ascii_lowercase() || c == '-'), "{id} is no anchor");
        assert!(is_url(&defect.source), "{id}");
        assert!(!defect.needs.is_empty(), "{id}");
        assert!(defect.harms().is_sorted_by(|a, b| a < b), "{id}: list the worst harm first");
        for text in [&defect.title].into_iter().chain(&defect.workaround).chain(&defect.notes) {
            assert!(text.ends_with('.') && !text.contains('\n'), "{id}: {text}");
        }
        let can_run = reproduction.program.is_some() || !reproduction.scenarios.is_empty();
        assert!(can_run || defect.notes.is_some(), "{id} does not say how it was seen");
    }
}

#[test]
fn records_and_reproducing_programs_name_each_other() {
    let named = all().iter().filter_map(|defect| defect.reproduction.program.as_deref());
    let named = BTreeSet::from_iter(named.map(|path| Path::new(path).to_owned()));
    let folder = "fixtures/findings";
    let stored = file_names(folder).into_iter().map(|name| Path::new(folder).join(name));
    assert_eq!(named, BTreeSet::from_iter(stored));
}

#[test]
fn every_named_scenario_exists() {
    let built_in = suite::load(&["suites"]);
    let worker_protocol = suite::load(&["fixtures/conformance"]);
    let scenarios = built_in.scenarios().chain(worker_protocol.scenarios());
    let ids = Vec::from_iter(scenarios.map(|(read, _, spec)| scenario_id(&read.file, spec)));
    for defect in all() {
        let failing = defect.deviations.iter().flat_map(|failing| &failing.scenarios);
        for pattern in defect.reproduction.scenarios.iter().chain(failing) {
            let Ok(glob) = compile_glob(pattern) else { panic!("invalid glob {pattern}") };
            assert!(ids.iter().any(|id| glob.is_match(id)), "{}: {pattern}", defect.id);
        }
    }
    let has_inline_entry = built_in.scenarios().any(|(_, _, spec)| !spec.known.is_empty());
    assert!(!has_inline_entry, "move `known` to a record in fixtures/embedded/defects");
}

#[test]
fn the_versions_of_every_record_are_consistent() {
    for defect in all() {
        let Versions { seen_in, affected, .. } = &defect.versions;
        assert!(!seen_in.is_empty() || affected.is_some(), "{} affects no version", defect.id);
        assert_consistent(defect, &defect.versions);
        for versions in defect.wrappers.values() {
            assert_consistent(defect, versions);
        }
    }
}

fn assert_consistent(defect: &Defect, versions: &Versions) {
    let id = &defect.id;
    let Versions { seen_in, not_seen_in, affected, introduced_in, fixed_in, .. } = versions;
    for list in [seen_in, not_seen_in, fixed_in] {
        assert!(list.iter().map(|version| release_numbers(version)).is_sorted(), "{id}: {list:?}");
    }
    let bounds = Vec::from_iter(fixed_in.iter().chain(introduced_in));
    assert!(bounds.iter().all(|version| release_numbers(version).is_some()), "{id}");
    let is_sourced = affected.is_some() || !bounds.is_empty();
    assert_eq!(is_sourced, versions.according_to.is_some(), "{id}: `according_to`");

    // No run contradicts a source or another run.
    let sources = Versions { seen_in: Vec::new(), not_seen_in: Vec::new(), ..versions.clone() };
    for version in seen_in {
        assert_ne!(sources.standing(version), NotAffected, "{id}: {version}");
        assert!(!not_seen_in.contains(version), "{id}: {version}");
    }
    for version in not_seen_in {
        assert_ne!(sources.standing(version), Affected, "{id}: {version}");
    }
    // The range leaves out the fixes, because the deviations use it as it is.
    let is_in_range = |version: &str| {
        affected.as_ref().is_some_and(|range| range.contains(version) == Some(true))
    };
    assert!(!fixed_in.iter().any(|fix| is_in_range(fix)), "{id}: `affected` includes a fix");
    assert!(defect.hazard || !is_in_range("999.0"), "{id}: only a hazard affects future releases");
}

#[test]
fn a_version_is_cleared_only_by_a_run_a_fix_or_the_start() {
    let versions: Versions = parse_document(
        r#"{seen_in: ["4.2.4"], not_seen_in: ["4.3.7"], affected: ">=4.0.3, <4.0.14",
            introduced_in: "4.0.1", fixed_in: ["4.0.14", "4.2.5", "5.1.0"]}"#,
    )
    .unwrap();
    for (expected, listed) in [
        (Affected, "4.0.3 4.0.13 4.2.4 v4.2.4"),
        (NotAffected, "3.9.9 4.0.0 4.0.14 4.0.15 4.2.5 4.2.10 4.3.7 5.1 5.1.0 5.2.0 10.0.0"),
        (Untested, "4.0.1 4.0.2 4.1.0 4.1.15 4.2.3 4.3.0 4.3.8 5.0.9"),
        (Untested, "5.1.0-M1 7.9.0-ccs 4.2.4-rc1 4 6 latest"),
    ] {
        for version in listed.split(' ') {
            assert_eq!(versions.standing(version), expected, "{version}");
        }
    }
    assert_eq!(versions.standing(""), Untested);
}

#[test]
fn without_a_fix_the_versions_around_those_seen_are_untested() {
    let versions: Versions =
        parse_document(r#"seen_in: ["2.6.1", "2.16.0", "0.0.0-1-a"]"#).unwrap();
    for version in ["2.6.0", "2.8.0", "2.16.1", "3.0.0", "0.0.0-2-b"] {
        assert_eq!(versions.standing(version), Untested, "{version}");
    }
    for version in ["2.6.1", "2.16", "v0.0.0-1-a"] {
        assert_eq!(versions.standing(version), Affected, "{version}");
    }
}

#[test]
fn a_deviation_covers_the_sourced_range_and_each_further_version_seen() {
    let text = r#"{seen_in: ["4.0.7", "4.2.4", "5.0.1"], affected: ">=4.0, <4.1"}"#;
    let range = parse_document::<Versions>(text).unwrap().affected_range();
    assert_eq!(range, ">=4.0, <4.1 || 4.2.4 || 5.0.1");
    assert_eq!(range.parse::<VersionRange>().unwrap().contains("5.0.0"), Some(false));
}

#[test]
fn a_native_defect_matches_the_library_and_each_wrapper() {
    let late_end = defect("librdkafka-late-end-txn");
    for (product, version, expected) in [
        ("librdkafka", "2.16.0", Affected),
        ("confluent-kafka", "2.16.2", Affected),
        ("confluent-kafka", "1.0.0", Untested),
        ("node-rdkafka", "2.16.0", Untested),
        ("kafkajs", "2.16.0", NotAffected),
    ] {
        assert_eq!(late_end.standing(&Release::new(product, version)), expected, "{product}");
    }
}

#[test]
fn a_wrapper_lists_each_defect_once_and_its_bundled_library_decides() {
    let standings = |native: Option<&str>, id: &str| {
        let bundled = native.map(|version| Release::new("librdkafka", version));
        let mut exposures = of_release(&Release::new("rdkafka", "0.39.0"), bundled.as_ref());
        exposures.retain(|exposure| exposure.defect.id == id);
        Vec::from_iter(exposures.iter().map(|exposure| exposure.standing))
    };
    assert_eq!(standings(Some("2.12.1"), "librdkafka-never-rejoins-group"), [Affected]);
    assert_eq!(standings(None, "librdkafka-never-rejoins-group"), [Affected]);
    assert_eq!(standings(Some("2.13.2"), "librdkafka-never-rejoins-group"), [Untested]);
    assert_eq!(standings(Some("2.12.1"), "librdkafka-eof-skips-record"), [Affected]);
    assert!(standings(Some("2.13.2"), "librdkafka-eof-skips-record").is_empty());
    assert_eq!(standings(Some("2.13.2"), "rdkafka-close-commits-prefetched"), [Affected]);
    assert!(standings(Some("2.12.1"), "kafkajs-retry-reorders-sends").is_empty());
}
