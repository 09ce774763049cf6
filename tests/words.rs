//! `ackproof explain`: every word of the language has its meaning, place and example.
//! Words go in; explanations come out, through the library and through the program.
//! It must never need a server: everything here is pure.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::LazyLock;

use ackproof::checks::{AlwaysOn, CHECKS, CheckSpec, FindingResult, check_names};
use ackproof::cli::explain::{Explanations, list, vocabulary};
use ackproof::cli::validate::validate;
use ackproof::names;
use ackproof::spec::FaultSpec;
use ackproof::suite::options::WORKER_OPTIONS;
use ackproof::suite::schema::{FileKind, schema_of};
use ackproof::suite::vocabulary::{CAPABILITIES, CLAUSES, patterns};
use schemars::JsonSchema;

fn explained(word: &str) -> String {
    static FROM_SUITES: LazyLock<Explanations> =
        LazyLock::new(|| Explanations::open(Path::new("suites")));
    FROM_SUITES.of(word).unwrap_or_else(|problem| panic!("{problem}"))
}

fn program(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    command.env("ACKPROOF_WORKERS", "fixtures/workers/rust");
    command.current_dir(env!("CARGO_MANIFEST_DIR")).args(arguments).output().unwrap()
}

#[test]
fn every_word_of_every_schema_has_a_meaning_and_a_place() {
    let words = vocabulary();
    assert!(words.all().len() > 200, "{} words are too few", words.all().len());
    for word in words.all() {
        let shown = format!("{}: {:?}, {:?}", word.word, word.meaning, word.places);
        // A sentence, which is also what ends a doc comment.
        assert!(word.meaning.len() > 8 && word.meaning.ends_with(['.', '…', ')']), "{shown}");
        assert!(!word.places.is_empty(), "{shown}");
        assert!(explained(&word.word).contains(&word.meaning), "{shown}");
    }
}

/// The words that serde takes for an enum, without what stands behind them.
fn words_of<T: JsonSchema>() -> Vec<String> {
    let schema = schema_of::<T>();
    let variants = schema["oneOf"].as_array().unwrap().iter();
    let words: Vec<String> = variants
        .filter_map(|variant| {
            let key = || variant["properties"].as_object()?.keys().next().map(String::as_str);
            variant["const"].as_str().or_else(key).map(str::to_owned)
        })
        .collect();
    assert!(!words.is_empty());
    words
}

#[test]
fn every_closed_vocabulary_is_explained() {
    let mut words: BTreeSet<String> = BTreeSet::new();
    words.extend(words_of::<names::BrokerKind>());
    words.extend(words_of::<names::ServerKind>());
    words.extend(words_of::<names::Failpoint>());
    words.extend(words_of::<names::Role>());
    words.extend(words_of::<names::Operation>());
    words.extend(words_of::<names::CallOutcome>());
    words.extend(words_of::<names::EventSet>());
    words.extend(words_of::<names::EvidenceSource>());
    words.extend(words_of::<names::TopicRole>());
    words.extend(words_of::<names::Outcome>());
    words.extend(words_of::<names::Cause>());
    words.extend(words_of::<names::Level>());
    words.extend(words_of::<CheckSpec>());
    words.extend(words_of::<FaultSpec>().into_iter().filter(|word| word != "skew"));
    words.extend(words_of::<AlwaysOn>());
    words.extend(words_of::<FindingResult>());
    let listed = CLAUSES.iter().chain(CHECKS).copied().chain(check_names());
    let capabilities = CAPABILITIES.iter().map(|(word, _)| *word);
    let patterns = patterns().map(|(word, _)| word);
    let kinds = FileKind::ALL.into_iter().map(FileKind::name);
    words.extend(listed.chain(capabilities).chain(patterns).chain(kinds).map(str::to_owned));
    let all = list();
    for word in words {
        explained(&word);
        let is_listed = all.split([' ', ',', '\n']).any(|listed| listed == word);
        assert!(is_listed, "{word} is not in the list");
    }
}

/// The fixtures use every key, but for faults that nothing can inject yet.
#[test]
fn every_key_of_yaml_has_an_example() {
    let words = vocabulary();
    let fixtures = Explanations::open(Path::new("fixtures/suites/valid"));
    let mut without = Vec::new();
    for word in words.all() {
        let place = word.places[0].text();
        let is_yaml = FileKind::ALL.iter().any(|kind| word.places[0].file == kind.name());
        // A file of pieces that uses pieces of another one is no YAML by itself.
        let is_elsewhere =
            (word.places[0].file.as_str(), place.as_str()) == ("fragments", "include");
        if word.holds.is_none() || !is_yaml || is_elsewhere {
            continue;
        }
        let shown = fixtures.of(&word.word).unwrap() + "\n" + &explained(&word.word);
        let mut meanings = shown.split("\n\n").filter(|text| text.contains(&word.meaning));
        if !meanings.any(|text| text.contains("example (")) {
            without.push(place);
        }
    }
    let todo = "use them in fixtures/suites/valid/every-word.yaml";
    assert!(without.is_empty(), "{todo}:\n{}", without.join("\n"));
}

#[test]
fn a_word_with_several_meanings_shows_all_of_them() {
    let text = explained("count");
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
    let text = explained("drained");
    assert!(text.contains("drained  (checks)") && text.contains("drained  (phase end conditions)"));
    assert!(text.contains("scenarios[].controls[].caught_by: drained"), "{text}");
}

#[test]
fn spelling_does_not_matter_where_only_one_word_can_be_meant() {
    assert_eq!(explained("ack-3"), explained("ACK-3"));
    assert_eq!(explained("Before-Ack"), explained("before_ack"));
}

#[test]
fn examples_are_cut_from_the_suites_with_their_place() {
    let text = explained("before_ack");
    assert!(text.contains("example (suites/"), "{text}");
    let elsewhere = Explanations::open(Path::new("/nonexistent")).of("before_ack").unwrap();
    assert!(elsewhere.contains("example (sample):"), "{elsewhere}");
    assert!(!elsewhere.contains("used by"), "{elsewhere}");
}

#[test]
fn an_unknown_word_names_the_nearest_ones() {
    let wrong = program(&["explain", "delivereis"]);
    assert_eq!(wrong.status.code(), Some(2));
    let message = String::from_utf8(wrong.stderr).unwrap();
    assert!(message.contains("unknown keyword `delivereis`"), "{message}");
    assert!(message.contains("`deliveries`"), "{message}");
    let far = program(&["explain", "xylophone"]);
    assert_eq!(far.status.code(), Some(2));
    assert!(String::from_utf8(far.stderr).unwrap().contains("to list all keywords"));
}

#[test]
fn the_program_explains_lists_and_prints_schemas() {
    let listed = program(&["explain"]);
    assert_eq!(listed.status.code(), Some(0));
    assert_eq!(String::from_utf8(listed.stdout).unwrap(), list());
    let word = program(&["explain", "hot_loop"]);
    assert_eq!(word.status.code(), Some(0));
    let meaning = vocabulary().lookup("hot_loop")[0].meaning.clone();
    let start = format!("hot_loop  (always-on checks)\n  {meaning}\n");
    assert!(String::from_utf8(word.stdout).unwrap().contains(&start), "{start}");
    for kind in FileKind::ALL {
        let schema = program(&["schema", kind.name()]);
        assert_eq!(schema.status.code(), Some(0));
        let published = format!("fixtures/schemas/{}.schema.json", kind.name());
        let is_published = schema.stdout == std::fs::read(&published).unwrap();
        assert!(is_published, "{published} is not what the program prints");
    }
}

#[test]
fn skew_parses_but_is_not_listed_or_suggested() {
    let near = String::from_utf8(program(&["explain", "skwe"]).stderr).unwrap();
    for text in [list(), explained("faults"), explained("worker"), near] {
        assert!(!text.is_empty() && !text.contains("skew") && !text.contains("by_s"), "{text}");
    }
    assert!(explained("skew").starts_with("skew  (not implemented)"));

    let suite = std::fs::read_to_string("fixtures/suites/valid/smallest.yaml").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    let with_fault = |name: &str| {
        let fault = format!("    faults:\n      - {name}: {{id: a, worker: consumer, by_s: 1}}\n");
        std::fs::write(&path, suite.replace("    faults:\n", &fault)).unwrap();
        validate(&[&path])
    };
    assert_eq!(with_fault("skew").scenarios, 1);
    let text = with_fault("skwe").text();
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
        let text = explained(term);
        assert!(text.starts_with(&format!("{term}  (concepts)\n")), "{text}");
        assert_eq!(explained(&term.to_uppercase()), text);
        let concept = text.split("\n\n").next().unwrap();
        let (_, related) = concept.split_once("see also:").unwrap();
        assert!(related.contains(keyword), "{text}");
        for name in related.split(',').map(str::trim) {
            assert!(explained(name).starts_with(&format!("{name}  (")), "{name}");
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
        let text = explained(option);
        assert!(text.contains(line), "{text}");
    }
    assert!(!explained("acks").contains("rdkafka (kafka consumer)"));
    let without_suites = Explanations::open(Path::new("/nonexistent"));
    let problem = without_suites.of("sesion.timeout.ms").unwrap_err();
    assert!(problem.help.contains("`session.timeout.ms`"), "{problem}");
}

#[test]
fn every_worker_option_is_explained() {
    for (name, ..) in WORKER_OPTIONS {
        assert!(explained(name).contains(&format!("{name}  (worker option)\n")), "{name}");
    }
    let text = explained("outbox_batch");
    assert!(text.contains("values: an integer of at least 1\n  roles: relay\n"), "{text}");
}

#[test]
fn explanations_name_only_real_locations_and_commands() {
    assert!(!explained("cell").contains("glossary: term"));
    assert!(explained("occupied-folder").contains("error of `init` and `export`"));
}
