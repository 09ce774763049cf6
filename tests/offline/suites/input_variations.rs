//! Tests the variations in hand-written and generated files: spellings, encodings, YAML document
//! markers, directory layouts and pin formats.

use std::os::unix::fs::symlink;

use ackproof::internals::{Rule, validate_command};

use super::project::{FULL_SUITE, PINS, Project, SHORT_SUITE, edited};

const LIMITS: &str = "{deadline_s: 60, deliveries: 20}";

#[test]
fn other_spellings_give_the_same_plan() {
    let consumer = "pattern: inbox
        handler: [{of: {events: [2]}, does: {slow: 120000 ms}}]
        options: {kafka: {enable.auto.commit: false, session.timeout.ms: 6000}}
        client_options: {rdkafka: {client.rack: No, group.instance.id: 4.10}}";
    let plain = edited(FULL_SUITE, "pattern: inbox", consumer);
    let plain = edited(&plain, "payload_bytes: 64", "payload_bytes: 1000");
    let plain = edited(&plain, "title: A", "title: Kafka \\ \"é\" A");
    let expected = Project::new(&plain).plan(".");
    assert!(expected.to_string().contains(r#""client.rack":"No""#));
    for (from, to) in [
        ("120000 ms", "2m"),
        ("deadline_s: 60", "deadline_s: 60s"),
        ("deadline_s: 60", "deadline_s: '1 Minute'"),
        ("6000", "6s"),
        ("1000", "1_000"),
        ("1000", "'1000'"),
        ("deliveries: 20", "deliveries: \"20\""),
        ("false", "no"),
        ("false", "FALSE"),
        ("[kafka]", "[Kafka]"),
        ("{kafka:", "{KAFKA:"),
        ("kind: suite", "kind: Suite"),
        ("- kill", "- Kill"),
        ("before_ack", "Before-ACK"),
        ("level: core", "level: core\n    hazard: Off"),
    ] {
        assert_eq!(Project::new(edited(&plain, from, to)).plan("."), expected, "{to}");
    }
}

/// A suite with one server, one topic and one group setting, on lines 7, 8 and 9.
fn with_settings([server, topic, group]: [&str; 3]) -> Project {
    Project::new(format!(
        "kind: suite\nproperty: a\nscenarios:\n  - id: a\n    brokers: [kafka]\n    topology:
      server: {{kafka: {{{server}}}}}
      settings: {{kafka: {{{topic}}}}}
      destinations: {{work: {{subscription: shared, group: {{{group}}}}}}}
    faults: [{{kill: {{when: {{point: before_ack}}}}}}]\n"
    ))
}

const SETTINGS: [&str; 3] =
    ["offsets.retention.minutes: 30", "retention.ms: 3600000", "consumer.session.timeout.ms: 6000"];

#[test]
fn a_broker_setting_takes_a_duration() {
    let durations = [
        "offsets.retention.minutes: 0.5 h",
        "retention.ms: 1 h",
        "consumer.session.timeout.ms: 6s",
    ];
    let expected = with_settings(SETTINGS).plan(".");
    assert!(expected.to_string().contains(r#""retention.ms":"3600000""#));
    assert_eq!(with_settings(durations).plan("."), expected);
}

#[test]
fn a_setting_that_the_broker_would_refuse_is_reported_with_its_line() {
    for (index, setting) in [
        (0, "offsets.retention.minutes: 90 s"),
        (0, "auto.create.topics.enable: maybe"),
        (1, "retention.ms: 7 days"),
        (1, "retention.bytes: 10MB"),
        (1, "cleanup.policy: compacted"),
        (1, "min.insync.replicas: 0"),
        (2, "consumer.session.timeout.ms: soon"),
    ] {
        let mut settings = SETTINGS;
        settings[index] = setting;
        let problem = with_settings(settings).only_problem();
        assert_eq!((problem.rule, problem.line), (Rule::OptionValue, 7 + index), "{setting}");
    }
}

#[test]
fn a_matrix_is_limited_by_the_size_of_its_document() {
    let with_axes = |axes: &str| {
        Project::new(format!(
            "kind: suite\nproperty: a\nscenarios:\n  - id: a\n    brokers: [kafka]
    matrix: {{{axes}}}
    workload:
      events: ${{a}}
      keys: 1
      payload_bytes: ${{b}}\n"
        ))
    };
    let values = "[1, 2, 3, 4, 5, 6, 7, 8, 9]";
    assert_eq!(with_axes(&format!("a: {values}, b: {values}")).cell_count(), 81);

    let huge: String = ('a'..='l').map(|name| format!("{name}: {values}, ")).collect();
    for last_axis in ["z: [1]", "z: []"] {
        let project = with_axes(&format!("{huge}{last_axis}"));
        let problems = validate_command(&[project.path("suite.yaml")]).problems;
        assert!(problems.iter().any(|problem| problem.rule == Rule::TooManyCombinations));
    }
}

#[test]
fn encodings_and_document_markers_give_the_same_plan() {
    let plain = edited(FULL_SUITE, "title: A", "title: Café A");
    let expected = Project::new(&plain).plan(".");
    let windows = format!("\u{feff}{}", plain.replace('\n', "\r\n"));
    let encodings: [Vec<u8>; 4] = [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.into_bytes(),
        plain.chars().map(|c| u8::try_from(c).unwrap()).collect(),
        format!("%YAML 1.2\n--- # suite\n{plain}...\n---\n").into_bytes(),
    ];
    for bytes in encodings {
        assert_eq!(Project::new(bytes).plan("."), expected);
    }
}

#[test]
fn fragments_may_have_markers_and_be_in_the_directory_of_pins_yml() {
    let suite = edited(FULL_SUITE, "scenarios:", "include: [../parts.yaml]\nscenarios:");
    let project = Project::new(FULL_SUITE);
    let expected = project.plan(".");
    let project = project
        .without_file("pins.yaml")
        .with_file("pins.yml", PINS)
        .with_file(
            "parts.yaml",
            format!("---\nkind: Fragments\nfragments:\n  a: &a {LIMITS}\n...\n"),
        )
        .with_file("sub/suite.yaml", edited(&suite, LIMITS, "*a"));
    project.run("validate sub");
    assert_eq!(project.plan("sub"), expected);
}

#[test]
fn documents_matrices_and_names_with_underscores_are_planned() {
    assert_eq!(Project::new(format!("{FULL_SUITE}---\n{SHORT_SUITE}")).cell_count(), 2);
    let matrix = edited(FULL_SUITE, "- id: one", "- # first\n    id: one\n    matrix: {n: [1, 3]}");
    assert_eq!(Project::new(edited(&matrix, "partitions: 1", "partitions: ${n}")).cell_count(), 2);
    assert_eq!(Project::new(edited(FULL_SUITE, "billing", "order_service")).cell_count(), 1);
}

#[test]
fn a_scenario_id_may_have_capital_letters_but_must_differ_in_more_than_case() {
    let suite = edited(FULL_SUITE, "- id: one", "- id: ORD-1234");
    let plan = Project::new(&suite).plan(". --filter id(*/ORD-1234@*)");
    assert!(plan["cells"][0]["subject"].as_str().unwrap().contains(".ORD-1234@"), "{plan}");

    let matrix = edited(&suite, "ORD-1234", "ORD-1234\n    matrix: {n: [1, 3]}");
    assert_eq!(Project::new(edited(&matrix, "partitions: 1", "partitions: ${n}")).cell_count(), 2);

    let lower_case = edited(&suite, "ORD-1234", "ord-1234");
    let problem = Project::new(&suite).with_file("other.yaml", lower_case).only_problem();
    assert_eq!(problem.rule, Rule::DuplicateName);
    assert!(problem.message.ends_with("ord-1234` only in letter case"), "{problem}");
    assert_eq!(Project::new(edited(&suite, "ORD-", "ORD/")).only_problem().rule, Rule::BadName);
}

#[test]
fn errors_keep_their_position_after_markers_respelling_and_defaults() {
    for (line, token, cause) in [
        ("limits: {deadline_s: 2m, deliveries: many}", "many", "expected a non-negative integer"),
        ("limits: {deadline_s: 2m, deliveries: 0}", "0}", "out of range"),
        ("limits: {deadline_s: 1500ms}", "1500ms", "whole seconds"),
        ("limits: {dedline_s: 60}", "dedline_s", "did you mean `deadline_s`"),
        ("Matrix: {n: [1]}", "Matrix", "did you mean `matrix`"),
        ("level:\u{a0}core\n    hazard: no", "\u{a0}", "no-break space U+00A0"),
        ("level: “core”", "“", "typographic quote"),
        ("workers: {a: {handler: [{of: All, does: {slow: 2w}}]}}", "2w", "invalid duration"),
    ] {
        let before = format!("{FULL_SUITE}---\n{SHORT_SUITE}");
        let problem = Project::new(format!("{before}    {line}\n")).only_problem();
        let position = (before.lines().count() + 1, line.find(token).unwrap() + 5);
        assert_eq!((problem.line, problem.column), position, "{problem}");
        assert!(problem.rendered.contains(cause), "{problem}");
        assert!(!problem.help.contains("indentation"), "{problem}");
    }
}

#[test]
fn no_yaml_file_is_skipped_silently() {
    let linked = Project::new(edited(SHORT_SUITE, "orders", "linked")).without_file("pins.yaml");
    let project = Project::new(FULL_SUITE)
        .with_file("SHORT.YML", SHORT_SUITE)
        .with_file("docker-compose.yaml", "services:\n  db:\n    image: !override postgres:17\n")
        .with_file("chart.yaml", "apiVersion: v1\nkind: Service\n{{- if .Values.port }}\n")
        .with_file(".draft/suite.yaml", FULL_SUITE)
        .with_file("suite.yaml.txt", FULL_SUITE);
    symlink(linked.path(""), project.path("linked")).unwrap();
    symlink(linked.path(""), project.path("linked-again")).unwrap();
    symlink(".", project.path("loop")).unwrap();
    assert_eq!(project.cell_count(), 3);
    let (_, notes) = project.run("validate --deny-warnings .");
    for name in ["docker-compose.yaml", "chart.yaml", ".draft", "suite.yaml.txt", "loop"] {
        assert!(notes.contains(&format!("skipped {name}: ")), "{notes}");
    }
    let deep =
        Project::new(FULL_SUITE).with_file(&format!("{}suite.yaml", "a/".repeat(17)), SHORT_SUITE);
    assert_eq!(deep.only_problem().rule, Rule::TooLarge);
}

#[test]
fn a_file_with_only_comments_is_skipped_unless_it_is_passed_by_name() {
    for text in ["# kind: suite\n", "", "\u{feff}---\r\n  # later\r\n...\r\n"] {
        let project = Project::new(FULL_SUITE).with_file("todo.yaml", text);
        assert_eq!(project.cell_count(), 1);
        let (_, notes) = project.run("validate --deny-warnings .");
        assert!(notes.contains("skipped todo.yaml: it is empty or has only comments"), "{notes}");
        assert_eq!(ackproof::load(&[project.path("todo.yaml")]).problems.len(), 1);
    }
}

#[test]
fn a_damaged_suite_is_an_error_and_is_not_skipped() {
    for (text, rule) in [
        (edited(FULL_SUITE, "kind: suite\n", ""), Rule::MissingKind),
        (edited(FULL_SUITE, "kind: suite", "kind: test"), Rule::UnknownKind),
        (format!("{SHORT_SUITE}---\n    level: extended\n"), Rule::MissingKind),
    ] {
        assert_eq!(Project::new(text).only_problem().rule, rule);
    }
}

#[test]
fn pins_are_found_in_every_form() {
    let project = Project::new(FULL_SUITE);
    let expected = project.plan(".");
    assert_eq!(project.plan("suite.yaml"), expected);
    let project = project.without_file("pins.yaml");
    assert!(project.run("validate .").1.contains("using the built-in pins"));
    let pinned = project.plan(". --pin kafka=v4.2.0 --pin pulsar=4.1.0 --pin postgres=16");
    assert_eq!(pinned, expected);
    for (from, to) in [("current", "prod"), ("4.2.0", "v4.2.0"), ("pulsar: 4.1.0, ", "")] {
        let project = Project::new(FULL_SUITE).with_file("pins.yaml", edited(PINS, from, to));
        project.run("validate .");
        assert_eq!(project.plan("."), expected, "{from}");
    }
}

#[test]
fn built_in_suites_leave_out_a_broker_without_a_pin() {
    let project =
        Project::new(FULL_SUITE).with_file("pins.yaml", edited(PINS, "pulsar: 4.1.0, ", ""));
    assert_eq!(project.plan("pins.yaml")["left_out"][0]["word"], "pulsar");
}

#[test]
fn an_unusable_pin_is_one_problem_with_its_fix() {
    for (from, to, fix) in [
        ("4.2.0", "latest", "such as `4.3.1`"),
        ("16", "postgres:alpine", "`VERSION=IMAGE`"),
        ("postgres", "postgresql", "did you mean `postgres`"),
        ("kafka: 4.2.0, ", "", "has no version for kafka"),
    ] {
        let problem =
            Project::new(FULL_SUITE).with_file("pins.yaml", edited(PINS, from, to)).only_problem();
        assert!(problem.rendered.contains(fix), "{problem}");
    }
}
