//! The arguments that a service file gives, its errors and its schema.

use std::fs;

use clap::{Arg, ArgAction};

use super::*;
use crate::commands::command::definition;

const BASE: &str = "kind: service\nbroker: kafka\ncommand: [./run, --fast]\n";

fn expand_with(parser: &Command, text: &str, line: &str) -> Result<Option<Expanded>, Vec<Problem>> {
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join("ackproof.yaml"), text).expect("a file");
    let line = format!("ackproof {line}").replace("DIR", &dir.path().to_string_lossy());
    let arguments: Vec<OsString> = line.split_whitespace().map(OsString::from).collect();
    expand(parser, &arguments, dir.path())
}

fn joined(expanded: &Expanded) -> String {
    let words: Vec<_> = expanded.arguments[2..].iter().map(|word| word.to_string_lossy()).collect();
    words.join(" ")
}

/// The arguments after the subcommand, for a file of [`BASE`] and these keys.
fn arguments(keys: &str, line: &str) -> String {
    let expanded = expand_with(&definition(), &format!("{BASE}{keys}"), line);
    joined(&expanded.expect("valid").expect("a service file"))
}

#[test]
fn each_form_becomes_its_option() {
    for (keys, expected) in [
        ("single_instance: true", "--single-instance"),
        ("single-instance: false\ngroup: 4.10", "--group=4.10"),
        ("topic: [a, b]\nignore: c", "--topic=a --topic=b --ignore=c"),
        ("schema: [db, seed.sql]", "--schema=db,seed.sql"),
        ("unset-env: [TOPIC, group]", "--unset-env=TOPIC --unset-env=GROUP"),
        ("skip: traffic, replay", "--skip=traffic --skip=replay"),
        ("unset-env: TOPIC , GROUP", "--unset-env=TOPIC --unset-env=GROUP"),
        ("effects: [a, b.c]", "--effects=a,b.c"),
        ("env: {B: '{broker}', A: '', C: True}", "--env=B={broker} --env=A= --env=C=True"),
        ("env: [A=1]\npin: {kafka: 4.1.2}", "--env=A=1 --pin=kafka=4.1.2"),
        ("migrate: [sh, -c, a b]", "--migrate=sh -c 'a b'"),
    ] {
        assert_eq!(arguments(keys, "try"), format!("--broker=kafka {expected} -- ./run --fast"));
    }
}

#[test]
fn flags_replace_values_and_lists_but_merge_with_mappings() {
    let keys = "only: [replay, sigterm]\nenv: {A: 1, B: 2}\nquiet: true";
    let line = "try --broker pulsar --only new-group --env B=3 --verbose -- other";
    assert_eq!(format!("try {}", arguments(keys, line)), line.replace("try", "try --env=A=1"));
}

#[test]
fn a_flag_can_require_a_key() {
    let expected = "--broker=kafka --poison=bad --publish-timeout 9 -- ./run --fast";
    assert_eq!(arguments("poison: bad", "try --publish-timeout 9"), expected);
}

#[test]
fn sections_override_the_top_level_and_chaos_skips_the_options_of_try() {
    let keys = "only: replay\ntimeout: 60\nchaos: {timeout: 900, seeds: [1, 5]}";
    let for_try = "--broker=kafka --only=replay --timeout=60 -- ./run --fast";
    assert_eq!(arguments(keys, "try"), for_try);
    let for_chaos = "--broker=kafka --timeout=900 --seed=1,5 -- ./run --fast";
    assert_eq!(arguments(keys, "chaos"), for_chaos);
}

#[test]
fn a_new_option_is_a_key_without_further_code() {
    let repeatable = |name: &'static str, value_name: &'static str| {
        Arg::new(name).long(name).value_name(value_name).action(ArgAction::Append)
    };
    let options = [repeatable("dump", "NAME=COMMAND"), repeatable("layout", "[TOPIC=]FILE")];
    let parser = definition().mut_subcommand("try", |command| command.args(options));
    let text = "kind: service\ndump: {cache: [get, a b]}\nlayout: [all.avsc, a=1.avsc]";
    let expanded = expand_with(&parser, text, "try --layout a=2.avsc").expect("valid");
    let expected = "--dump=cache=get 'a b' --layout=all.avsc --layout a=2.avsc";
    assert_eq!(joined(&expanded.expect("a service file")), expected);
}

#[test]
fn mistakes_are_located() {
    for (keys, rule, column, advice) in [
        ("topik: a", Rule::UnknownKey, 1, "did you mean `topic`?"),
        ("seed: 1", Rule::UnknownKey, 1, "under `chaos:`"),
        ("timeout: 5", Rule::WrongType, 10, "5 is not in 10..=3600"),
        ("group: [a, b]", Rule::WrongType, 1, "found a list"),
        ("env: {A: {broker}}", Rule::WrongType, 7, "single quotes"),
        ("output: {topic}-totals", Rule::BadSyntax, 16, "single quotes"),
        ("env: [A]", Rule::WrongType, 7, "expected NAME=VALUE"),
        ("allow-extra: true", Rule::WrongType, 14, "expected table names"),
        ("quiet: 1", Rule::WrongType, 8, "`true` or `false`"),
        ("try: {broker: kafak}", Rule::UnknownWord, 15, "did you mean `kafka`?"),
        ("publish-timeout: 9", Rule::MissingKey, 1, "--poison"),
    ] {
        let problems = expand_with(&definition(), &format!("{BASE}{keys}\n"), "try");
        let problems = problems.expect_err("a mistake");
        let [problem] = problems.as_slice() else { panic!("{keys}: {problems:?}") };
        assert_eq!((problem.rule, problem.line, problem.column), (rule, 4, column), "{problem}");
        assert!(problem.rendered.contains(advice), "{problem}");
    }
}

#[test]
fn a_later_error_names_the_line_of_its_option() {
    let text = format!("{BASE}samples: gone.jsonl\nenv: {{URL: '{{jdbc}}'}}\n");
    let expanded = expand_with(&definition(), &text, "try").expect("valid").expect("a file");
    for (message, line) in [("--samples: not found", 4), ("unknown placeholder `{jdbc}`", 5)] {
        let Error::Usage(located) = expanded.locate(Error::Usage(message.to_owned())) else {
            panic!("another error");
        };
        assert_eq!(located.lines().count(), 2, "{located}");
        assert!(located.ends_with(&format!("ackproof.yaml:{line}")), "{located}");
    }
}

#[test]
fn other_files_and_subcommands_are_left_alone() {
    for (text, line) in [
        ("kind: suite\nproperty: [", "try"),
        ("name: of another tool", "try --broker kafka -- true"),
        (BASE, "chaos --no-file"),
        (BASE, "chaos --vary"),
        (BASE, "run"),
        ("kind: service\nwrong: 1", "try --help"),
    ] {
        assert!(matches!(expand_with(&definition(), text, line), Ok(None)), "{text} {line}");
    }
    for (text, line, rule) in [
        ("broker: kafka", "try", Rule::MissingKind),
        ("kind: suite", "try --file DIR/ackproof.yaml", Rule::UnknownKind),
        (BASE, "try --file DIR/other.yaml", Rule::UnreadableFile),
    ] {
        assert_eq!(expand_with(&definition(), text, line).expect_err("refused")[0].rule, rule);
    }
}

#[test]
fn the_schema_agrees_with_the_reader() {
    let validator = jsonschema::draft202012::new(&schema::schema(&definition())).expect("a schema");
    for (keys, is_valid) in [
        ("env: {A: 1}\ntopic: a\ntimeout: 60\nchaos: {duration: 2m, faults: [kill]}", true),
        ("env: {A: [b]}\nhttp-read: {pay: [GET /a, GET /b]}", true),
        ("env: {A: [b, c]}", false),
        ("header: {A: [b, c]}", false),
        ("timeout: soon", false),
        ("seed: 1", false),
        ("list: true", false),
        ("chaos: {faults: [fire]}", false),
    ] {
        let text = format!("{BASE}{keys}");
        let file: serde_json::Value = suite::loading::parse::parse_document(&text).expect("YAML");
        assert_eq!(validator.is_valid(&file), is_valid, "{keys}");
        assert_eq!(expand_with(&definition(), &text, "try").is_ok(), is_valid, "{keys}");
    }
}

#[test]
fn a_service_whose_suite_has_several_documents_is_valid() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("ackproof.yaml");
    let text = "kind: service\nbroker: kafka\ncommand: ['true']\nhttp: pay\nthorough: true\n";
    std::fs::write(&path, text).expect("written");
    let problems = Vec::from_iter(super::refusal(&definition(), &path));
    assert!(problems.is_empty(), "{problems:?}");
}
