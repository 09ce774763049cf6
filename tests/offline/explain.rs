//! Tests that `ackproof explain` has a description, a location and an example for every keyword,
//! both through the library and through the executable.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::LazyLock;

use ackproof::internals::{
    AlwaysOn, BrokerKind, CAPABILITIES, CHECKS, CLAUSES, CallOutcome, CheckSpec, EventSet,
    EvidenceSource, Explanations, Failpoint, FaultSpec, FileKind, FindingResult, Level, Operation,
    Role, ServerKind, TopicRole, WORKER_OPTIONS, check_names, keyword_index, list_keywords,
    patterns, schema_of, validate_command,
};
use ackproof::{Cause, Outcome};
use schemars::JsonSchema;

/// The explanation of a keyword, with examples from the shipped suites.
fn explanation(keyword: &str) -> String {
    static FROM_SUITES: LazyLock<Explanations> =
        LazyLock::new(|| Explanations::open(Path::new("suites")));
    FROM_SUITES.explain(keyword).unwrap_or_else(|problem| panic!("{problem}"))
}

/// Much faster than `explanation`, which searches every shipped suite for each keyword.
fn without_suites() -> Explanations {
    Explanations::open(Path::new("no-such-folder"))
}

fn run(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    command.env("ACKPROOF_WORKERS", "fixtures/workers/rust");
    command.current_dir(env!("CARGO_MANIFEST_DIR")).args(arguments).output().unwrap()
}

/// The serialised names of an enum's variants.
fn variant_names<T: JsonSchema>() -> Vec<String> {
    let schema = schema_of::<T>();
    let variants = schema["oneOf"].as_array().unwrap().iter();
    let names: Vec<String> = variants
        .filter_map(|variant| {
            // A variant with data is an object with one key.
            let key = || variant["properties"].as_object()?.keys().next().map(String::as_str);
            variant["const"].as_str().or_else(key).map(str::to_owned)
        })
        .collect();
    assert!(!names.is_empty());
    names
}

#[test]
fn every_schema_keyword_has_a_description_and_a_location() {
    let keywords = keyword_index();
    assert!(keywords.all().len() > 200, "{} keywords are too few", keywords.all().len());
    let explanations = without_suites();
    for keyword in keywords.all() {
        let description = &keyword.meaning;
        let context = format!("{}: {description:?}, {:?}", keyword.word, keyword.places);
        let is_sentence = description.len() > 8 && description.ends_with(['.', '…', ')']);
        assert!(is_sentence, "{context}");
        assert!(!keyword.places.is_empty(), "{context}");
        assert!(explanations.explain(&keyword.word).unwrap().contains(description), "{context}");
    }
}

#[test]
fn every_enumerated_value_is_explained_and_listed() {
    let mut keywords: BTreeSet<String> = BTreeSet::new();
    keywords.extend(variant_names::<BrokerKind>());
    keywords.extend(variant_names::<ServerKind>());
    keywords.extend(variant_names::<Failpoint>());
    keywords.extend(variant_names::<Role>());
    keywords.extend(variant_names::<Operation>());
    keywords.extend(variant_names::<CallOutcome>());
    keywords.extend(variant_names::<EventSet>());
    keywords.extend(variant_names::<EvidenceSource>());
    keywords.extend(variant_names::<TopicRole>());
    keywords.extend(variant_names::<Outcome>());
    keywords.extend(variant_names::<Cause>());
    keywords.extend(variant_names::<Level>());
    keywords.extend(variant_names::<CheckSpec>());
    keywords.extend(variant_names::<FaultSpec>().into_iter().filter(|name| name != "skew"));
    keywords.extend(variant_names::<AlwaysOn>());
    keywords.extend(variant_names::<FindingResult>());
    keywords.extend(CLAUSES.iter().chain(CHECKS).copied().chain(check_names()).map(str::to_owned));
    keywords.extend(CAPABILITIES.iter().map(|(name, _)| (*name).to_owned()));
    keywords.extend(patterns().map(|(name, _)| name.to_owned()));
    keywords.extend(FileKind::ALL.into_iter().map(|kind| kind.name().to_owned()));
    let listing = list_keywords();
    let explanations = without_suites();
    for keyword in keywords {
        explanations.explain(&keyword).unwrap();
        let is_listed = listing.split([' ', ',', '\n']).any(|listed| listed == keyword);
        assert!(is_listed, "{keyword} is not in the list");
    }
}

/// The fixtures use every key, except those of faults that are not implemented.
#[test]
fn every_yaml_key_has_an_example() {
    let keywords = keyword_index();
    let fixtures = Explanations::open(Path::new("fixtures/suites/valid"));
    let mut without_example = Vec::new();
    for keyword in keywords.all() {
        let location = &keyword.places[0];
        let path = location.text();
        let is_key = keyword.holds.is_some();
        let is_yaml = FileKind::ALL.iter().any(|kind| location.file == kind.name());
        // A fragments file that includes another one is not valid YAML until it is expanded.
        let is_nested_include = location.file == "fragments" && path == "include";
        if !is_key || !is_yaml || is_nested_include {
            continue;
        }
        let has_example = |text: String| {
            let mut sections = text.split("\n\n").filter(|part| part.contains(&keyword.meaning));
            sections.any(|section| section.contains("example ("))
        };
        if !has_example(fixtures.explain(&keyword.word).unwrap())
            && !has_example(explanation(&keyword.word))
        {
            without_example.push(path);
        }
    }
    let fix = "use these keys in fixtures/suites/valid/every-word.yaml";
    assert!(without_example.is_empty(), "{fix}:\n{}", without_example.join("\n"));
}

#[test]
fn keyword_with_several_meanings_shows_all_of_them() {
    let text = explanation("count");
    assert!(text.matches("count  (keys)").count() >= 2, "{text}");
    for part in [
        "Number of processes to run in parallel",
        "suite: scenarios[].checks[].effects.count",
        "suite: scenarios[].controls[].change.checks[].deliveries.count",
        "integer, 1 to 64",
        "optional, default `1`",
        "suite: scenarios[].workers.NAME.count",
        "ack-timeout/past-limit",
    ] {
        assert!(text.contains(part), "{part}\n{text}");
    }
    let text = explanation("drained");
    assert!(text.contains("drained  (checks)") && text.contains("drained  (phase end conditions)"));
    assert!(text.contains("scenarios[].controls[].caught_by: drained"), "{text}");
}

#[test]
fn case_and_separators_do_not_matter_for_an_unambiguous_keyword() {
    assert_eq!(explanation("ack-3"), explanation("ACK-3"));
    assert_eq!(explanation("Before-Ack"), explanation("before_ack"));
}

#[test]
fn examples_come_from_the_suites_or_else_from_a_sample() {
    let text = explanation("before_ack");
    assert!(text.contains("example (suites/"), "{text}");
    let without_suites =
        Explanations::open(Path::new("/nonexistent")).explain("before_ack").unwrap();
    assert!(without_suites.contains("example (sample):"), "{without_suites}");
    assert!(!without_suites.contains("used by"), "{without_suites}");
}

#[test]
fn unknown_keyword_gets_suggestions() {
    let misspelled = run(&["explain", "delivereis"]);
    assert_eq!(misspelled.status.code(), Some(2));
    let message = String::from_utf8(misspelled.stderr).unwrap();
    assert!(message.contains("unknown keyword `delivereis`"), "{message}");
    assert!(message.contains("`deliveries`"), "{message}");
    let unrelated = run(&["explain", "xylophone"]);
    assert_eq!(unrelated.status.code(), Some(2));
    assert!(String::from_utf8(unrelated.stderr).unwrap().contains("to list all keywords"));
}

#[test]
fn executable_prints_the_keyword_list_explanations_and_schemas() {
    let listed = run(&["explain"]);
    assert_eq!(listed.status.code(), Some(0));
    assert_eq!(String::from_utf8(listed.stdout).unwrap(), list_keywords());
    let explained = run(&["explain", "hot_loop"]);
    assert_eq!(explained.status.code(), Some(0));
    let description = keyword_index().lookup("hot_loop")[0].meaning.clone();
    let expected = format!("hot_loop  (always-on checks)\n  {description}\n");
    assert!(String::from_utf8(explained.stdout).unwrap().contains(&expected), "{expected}");
    for kind in FileKind::ALL {
        let schema = run(&["schema", kind.name()]);
        assert_eq!(schema.status.code(), Some(0));
        let published = format!("fixtures/schemas/{}.schema.json", kind.name());
        let is_published = schema.stdout == std::fs::read(&published).unwrap();
        assert!(is_published, "{published} is not what the program prints");
    }
}

#[test]
fn skew_parses_but_is_not_listed_or_suggested() {
    let suggestions = String::from_utf8(run(&["explain", "skwe"]).stderr).unwrap();
    for text in [list_keywords(), explanation("faults"), explanation("worker"), suggestions] {
        assert!(!text.is_empty() && !text.contains("skew") && !text.contains("by_s"), "{text}");
    }
    assert!(explanation("skew").starts_with("skew  (not implemented)"));

    let suite = std::fs::read_to_string("fixtures/suites/valid/smallest.yaml").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.yaml");
    let validate_with_fault = |name: &str| {
        let fault = format!("    faults:\n      - {name}: {{id: a, worker: consumer, by_s: 1}}\n");
        std::fs::write(&path, suite.replace("    faults:\n", &fault)).unwrap();
        validate_command(&[&path])
    };
    assert_eq!(validate_with_fault("skew").scenarios, 1);
    let text = validate_with_fault("skwe").text();
    assert!(text.contains("unknown keyword `skwe`") && !text.contains("skew"), "{text}");
}

#[test]
fn common_terms_lead_to_keywords_that_exist() {
    for (term, keyword) in [
        ("dlq", "dead_letters"),
        ("offset", "auto.offset.reset"),
        ("commit", "before_ack"),
        ("rebalance", "assigned"),
        ("sigterm", "stop"),
    ] {
        let text = explanation(term);
        assert!(text.starts_with(&format!("{term}  (concepts)\n")), "{text}");
        assert_eq!(explanation(&term.to_uppercase()), text);
        let concept = text.split("\n\n").next().unwrap();
        let (_, related) = concept.split_once("see also:").unwrap();
        assert!(related.contains(keyword), "{text}");
        for name in related.split(',').map(str::trim) {
            assert!(explanation(name).starts_with(&format!("{name}  (")), "{name}");
        }
    }
}

#[test]
fn client_options_show_their_libraries_and_values() {
    for (option, line) in [
        ("session.timeout.ms", "rdkafka (kafka consumer): an integer from 1 to 3600000"),
        ("acks", "rdkafka (kafka producer): all, an integer from -1 to 1000"),
        ("producer.acks", "rdkafka (kafka consumer): all,"),
        ("ack_timeout_ms", "(pulsar consumer): "),
    ] {
        let text = explanation(option);
        assert!(text.contains(line), "{text}");
    }
    assert!(!explanation("acks").contains("rdkafka (kafka consumer)"));
    let without_suites = Explanations::open(Path::new("/nonexistent"));
    let problem = without_suites.explain("sesion.timeout.ms").unwrap_err();
    assert!(problem.help.contains("`session.timeout.ms`"), "{problem}");
}

#[test]
fn every_worker_option_is_explained() {
    for (name, ..) in WORKER_OPTIONS {
        assert!(explanation(name).contains(&format!("{name}  (worker option)\n")), "{name}");
    }
    let text = explanation("outbox_batch");
    assert!(text.contains("values: an integer of at least 1\n  roles: relay\n"), "{text}");
}

#[test]
fn explanations_name_only_real_locations_and_commands() {
    assert!(!explanation("cell").contains("glossary: term"));
    assert!(explanation("occupied-folder").contains("error of `init` and `export`"));
}

#[test]
fn scenarios_and_risks_are_explained_as_reports_spell_them() {
    for (name, expected) in [
        ("killed-before-ack", "request: The ACK or offset commit."),
        ("try/commit-unknown-2@kafka-4.3.1", "It is number 2"),
        ("error-write-order_lines-insert-early", "(INSERT) to the table `order_lines`"),
        ("relay-keeps-failing-publish-orders-out", "to the topic `orders-out`"),
        ("published-twice-topic-2", "input topic 2"),
        ("commit-fails-path-2", "another code path"),
        ("http-pay-api-request-lost", "endpoint `pay-api`"),
        ("ack-timeout/past-limit", "clauses: "),
        ("past-limit", "--filter 'id(ack-timeout/past-limit)'"),
        ("tombstone", "tombstone  (risk)"),
        ("tombstone", "--only tombstone"),
        ("risk.no-timeout", "`--deny no-timeout`"),
        ("allow.refused-write", "`--allow refused-write`"),
        ("bad-field", "  Fixed:\n    try:\n"),
        ("not_idempotent", "not_idempotent  (likely cause)"),
        ("changed-body", "idempotency key"),
    ] {
        let text = explanation(name);
        assert!(text.contains(expected), "{text}");
    }
    let problem = without_suites().explain("killed-before-akc").unwrap_err();
    assert!(problem.help.contains("`killed-before-ack`"), "{problem}");
}
