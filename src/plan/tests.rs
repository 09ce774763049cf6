//! Tests the cells, units, seeds and errors of plans for the shipped suites and for fixtures.
//! Versions come from the suites' pins files, because pins change more often than the rules.

mod script_servers;
mod selection;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;

use super::*;
use crate::checks::spec::FaultSpec;
use crate::names::Failpoint;
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::definition::model::{OnDeadLetterFailure, ResourcePresence};
use crate::suite::{LoadedFiles, load};

const VALID: &str = "fixtures/suites/valid";
const WORKER: &str = "fixtures/suites/valid/worker.yaml";

fn request() -> Request {
    Request {
        profile: Some("quick".to_owned()),
        sets: vec!["current".to_owned(), "previous".to_owned()],
        seed: 7,
        manifests: vec![worker()],
        ..Request::default()
    }
}

/// A request for every scenario of a fixture, on the fixtures' pin set `new`.
fn fixture_request() -> Request {
    Request { profile: None, sets: vec!["new".to_owned()], ..request() }
}

/// The fixture worker without its short list of options, so that it accepts those of every suite.
fn worker() -> WorkerManifest {
    let mut worker = crate::suite::definition::manifest::load(Path::new(WORKER)).unwrap();
    worker.clients.values_mut().for_each(|client| client.options = None);
    worker
}

static SUITES: LazyLock<LoadedFiles> = LazyLock::new(|| load(&["suites"]));

/// Plans the shipped suites without validating them again.
fn try_plan(request: &Request) -> Result<Plan, Vec<Problem>> {
    build_with_warnings(&SUITES, request).map(|(plan, _)| plan)
}

pub(super) fn fixture_suite(name: &str) -> LoadedFiles {
    load(&[format!("{VALID}/{name}.yaml"), format!("{VALID}/pins.yaml")])
}

pub(super) fn build_or_panic(loaded: &LoadedFiles, request: &Request) -> Plan {
    build(loaded, request).unwrap_or_else(|problems| panic!("{}", problems[0]))
}

fn plan(request: &Request) -> Plan {
    try_plan(request).unwrap_or_else(|problems| panic!("{}", problems[0]))
}

fn unit<'a>(plan: &'a Plan, id_part: &str) -> &'a Unit {
    let unit = plan.units.iter().find(|unit| unit.id.contains(id_part));
    unit.unwrap_or_else(|| panic!("no unit with {id_part}"))
}

fn json(plan: &Plan) -> String {
    serde_json::to_string(plan).unwrap()
}

#[test]
fn the_same_input_gives_the_same_plan_byte_for_byte() {
    let first = json(&plan(&request()));
    assert_eq!(first, json(&plan(&request())));
    // The plan depends neither on the folder's location nor on the order of the paths.
    let copy = tempfile::tempdir().unwrap();
    let loaded = SUITES.clone();
    let sources = loaded.sources().map(|source| (&source.relative, &source.text));
    let fragments = loaded.fragments.iter().map(|file| (&file.relative, &file.text));
    for (relative, text) in sources.chain(fragments) {
        let path = copy.path().join(relative);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
    }
    let elsewhere = build(&load(&[copy.path()]), &request()).unwrap();
    assert_eq!(first, json(&elsewhere));
    let folders =
        ["ack-timeout", "at-least-once", "dead-letter", "redrive", "pins.yaml", "profiles"];
    let mut paths = folders.map(|name| format!("suites/{name}"));
    let in_order = build(&load(&paths), &request()).unwrap();
    paths.reverse();
    assert_eq!(json(&in_order), json(&build(&load(&paths), &request()).unwrap()));
    assert_eq!(in_order.cells, elsewhere.cells);
    let read: Plan = serde_json::from_str(&first).unwrap();
    assert_eq!(read, elsewhere);
}

#[test]
fn a_changed_byte_changes_the_suite_hash() {
    let mut loaded = SUITES.clone();
    let before = loaded.hash();
    loaded.suites[0].source.text.push('\n');
    assert_ne!(before, loaded.hash());
    let mut loaded = load(&[VALID]);
    let before = loaded.hash();
    assert_eq!(loaded.fragments.len(), 2, "one is included by the other");
    loaded.fragments[0].text.push('\n');
    assert_ne!(before, loaded.hash(), "fragments count too");
}

/// A text to find, and its replacement.
type Replacement = (&'static str, &'static str);
const UNCHANGED: Replacement = ("", "");

/// The plan of `matrix.yaml`, after one replacement in it and one in its workers fragment.
fn matrix_plan(in_suite: Replacement, in_fragment: Replacement) -> Plan {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("fragments")).unwrap();
    for (name, (from, to)) in [
        ("matrix.yaml", in_suite),
        ("pins.yaml", UNCHANGED),
        ("fragments/workers.yaml", in_fragment),
        ("fragments/controls.yaml", UNCHANGED),
    ] {
        let text = std::fs::read_to_string(Path::new(VALID).join(name)).unwrap();
        std::fs::write(folder.path().join(name), text.replacen(from, to, 1)).unwrap();
    }
    build_or_panic(&load(&[folder.path()]), &fixture_request())
}

#[test]
fn every_matrix_combination_is_a_scenario_with_its_values() {
    let plan = matrix_plan(UNCHANGED, UNCHANGED);
    let cells: Vec<&Cell> =
        plan.cells.iter().filter(|cell| cell.scenario.contains("matrix-part")).collect();
    let scenarios: Vec<&str> = cells.iter().map(|cell| cell.scenario.as_str()).collect();
    let expected = [
        "example/matrix-partitions-1-type-shared",
        "example/matrix-partitions-1-type-key-shared",
        "example/matrix-partitions-3-type-shared",
        "example/matrix-partitions-3-type-key-shared",
    ];
    assert_eq!(scenarios, expected);
    let values: Vec<(&str, &str)> =
        cells[3].values.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let expected =
        [("bytes", "64"), ("n", "6"), ("partitions", "3"), ("struck", "3"), ("type", "key_shared")];
    assert_eq!(values, expected, "the scenario's `n` overrides the file's");
    assert_eq!(cells[3].title, "With 3 partition(s), read key_shared; ${n} stays as it is");
    assert_eq!(cells[3].about, "Of 6 events number 3 is struck. # this is text: 3");
    let unit = unit(&plan, "matrix-partitions-3-type-key-shared@");
    assert_eq!((unit.topology.partitions, unit.workload.events), (3, 6));
    let options = &unit.workers["consumer"].options[&BrokerKind::Pulsar];
    assert_eq!(options["consumer_name"], "static key_shared");
    let beside = plan.cells.iter().find(|cell| cell.id.contains("beside-a-matrix")).unwrap();
    assert_eq!(beside.values.len(), 1, "{:?}", beside.values);
}

#[test]
fn client_versions_get_separate_cells_and_units() {
    let loaded = fixture_suite("smallest");
    let plan_with = |clients: &[&str], overrides: &[&str]| {
        let to_strings = |list: &[&str]| list.iter().map(|text| (*text).to_owned()).collect();
        let request = Request {
            clients: to_strings(clients),
            overrides: to_strings(overrides),
            manifests: worker().variants(),
            ..fixture_request()
        };
        build_or_panic(&loaded, &request)
    };
    let versions = |plan: &Plan| -> Vec<String> {
        plan.cells.iter().map(|cell| cell.client.version.clone()).collect()
    };
    assert_eq!(versions(&plan_with(&[], &[])), ["0.39.0"]);
    assert_eq!(versions(&plan_with(&["older"], &[])), ["0.38.0"]);
    assert_eq!(versions(&plan_with(&["older"], &["rdkafka=0.37.0"])), ["0.37.0"]);
    let both = plan_with(&["older", "mixed"], &[]);
    assert_eq!(versions(&both), ["0.38.0", "0.37.0"]);
    let workers: BTreeSet<&str> = both.cells.iter().map(|cell| cell.worker.as_str()).collect();
    assert_eq!(workers.len(), 2);
    let units: BTreeSet<&str> = both.units.iter().map(|unit| unit.id.as_str()).collect();
    assert_eq!(units.len(), both.units.len());
    assert_eq!(both.units.len(), 2 * plan_with(&[], &[]).units.len());
    for cell in &both.cells {
        let subject = both.unit(&cell.subject).unwrap();
        assert_eq!(subject.worker_manifest, cell.worker);
        assert!(subject.id.contains(&cell.client.version), "{}", subject.id);
    }
}

/// The fixture has a client upgrade path for Pulsar, but none for Kafka.
#[test]
fn a_scenario_with_an_old_client_needs_an_upgrade_path() {
    let request = Request { manifests: worker().variants(), ..fixture_request() };
    let plan = build_or_panic(&fixture_suite("clients"), &request);
    let [kafka, pulsar] = &plan.cells[..] else { panic!("two cells, not {}", plan.cells.len()) };
    let lack = kafka.unsupported.as_ref().unwrap();
    assert!(lack.reason.contains("client_paths"), "{lack:?}");
    assert!(pulsar.unsupported.is_none() && pulsar.client.version == "6.9.1");
    let subject = plan.unit(&pulsar.subject).unwrap();
    let manifest = |worker: &str| subject.manifest_name_for(&subject.workers[worker]);
    assert_ne!(manifest("before"), manifest("consumer"));
    assert_eq!(manifest("consumer"), manifest("producer"));
    assert!(plan.units.iter().all(|unit| unit.broker == BrokerKind::Pulsar));
}

/// Otherwise the worker would exit at its start, and the cell would be inconclusive.
#[test]
fn an_option_that_the_client_rejects_is_a_planning_error() {
    let folder = tempfile::tempdir().unwrap();
    let text = std::fs::read_to_string(WORKER).unwrap();
    let problems = |manifest_option: &str, extra_yaml: &str| {
        let text = text.replace("session.timeout.ms: 1..3600000", manifest_option);
        std::fs::write(folder.path().join("worker.yaml"), text).unwrap();
        let manifest =
            crate::suite::definition::manifest::load(&folder.path().join("worker.yaml")).unwrap();
        let suite = std::fs::read_to_string(format!("{VALID}/smallest.yaml")).unwrap();
        let role = "role: consumer";
        assert!(suite.contains(role));
        let options = "options: {kafka: {session.timeout.ms: 6000}}";
        let suite = suite.replacen(role, &format!("{role}\n        {options}{extra_yaml}"), 1);
        let suite_file = folder.path().join("suite.yaml");
        std::fs::write(&suite_file, suite).unwrap();
        let loaded = load(&[suite_file, format!("{VALID}/pins.yaml").into()]);
        let request = Request { manifests: vec![manifest], ..fixture_request() };
        let errors = build(&loaded, &request).err().unwrap_or_default();
        errors.into_iter().map(|problem| problem.message).collect::<Vec<_>>()
    };
    let overridden = |value: &str| {
        format!("\n        client_options: {{rdkafka: {{session.timeout.ms: {value}}}}}")
    };
    let narrow = "session.timeout.ms: 10000..";
    let message = "client `rdkafka` does not support the value `6000` for `session.timeout.ms`";
    assert_eq!(problems("session.timeout.ms: 1..", ""), [""; 0]);
    assert_eq!(problems(narrow, ""), [message], "once, not for each control");
    assert_eq!(problems(narrow, &overridden("10000")), [""; 0]);
    let message = "the client `rdkafka` has no option `session.timeout.ms`";
    assert_eq!(problems("client.rack: text", ""), [message]);
    assert_eq!(problems("client.rack: text", &overridden("null")), [""; 0]);
}

#[test]
fn every_shipped_scenario_can_be_planned_for_every_client_version() {
    let folders = std::fs::read_dir("fixtures/workers").unwrap().map(|entry| entry.unwrap().path());
    let files = folders.map(|folder| folder.join("worker.yaml")).filter(|file| file.exists());
    let workers = files.map(|file| crate::suite::definition::manifest::load(&file).unwrap());
    let manifests: Vec<_> = workers.flat_map(|manifest| manifest.variants()).collect();
    let all = Request { profile: Some("all".to_owned()), manifests, ..request() };
    let libraries = plan(&all).cells.into_iter().map(|cell| cell.client.library);
    assert!(libraries.collect::<BTreeSet<_>>().len() >= 8);
}

#[test]
fn a_producer_with_another_library_has_its_own_pin() {
    let loaded = fixture_suite("smallest");
    let mut publisher = worker();
    publisher.name = "other".to_owned();
    publisher.clients.retain(|broker, _| *broker == BrokerKind::Kafka);
    let client = publisher.clients.get_mut(&BrokerKind::Kafka).unwrap();
    client.library = "kafka-clients".to_owned();
    client.version = "4.3.1".to_owned();
    let planned = |library: Option<&str>| {
        let manifests = vec![worker(), publisher.clone()];
        let producer = library.map(str::to_owned);
        build_or_panic(&loaded, &Request { manifests, producer, ..fixture_request() })
    };
    let plain = planned(None);
    assert!(plain.cells.iter().all(|cell| cell.producer.is_none()));
    let mixed = planned(Some("kafka-clients"));
    let ids: Vec<&str> = mixed.cells.iter().map(|cell| cell.id.as_str()).collect();
    let mixed_id = "example/one@kafka-4.3.1+rdkafka-0.39.0+by-kafka-clients-4.3.1";
    assert_eq!(ids, [mixed_id, "example/one@kafka-4.3.1+kafka-clients-4.3.1"]);
    let unit = mixed.unit(&mixed.cells[0].subject).unwrap();
    let names: Vec<&str> = unit.manifest_names().map(String::as_str).collect();
    assert_eq!(names, ["example", "other"]);
    let producer = PinSubject::Producer("kafka-clients".to_owned());
    assert!(unit.scope.pins.iter().any(|pin| pin.subject == producer && pin.version == "4.3.1"));
    assert_eq!(mixed.units.len(), plain.units.len());
    let is_in_plain = |id: &str| plain.units.iter().any(|unit| unit.id == id);
    let mut shared = mixed.units.iter().filter(|unit| is_in_plain(&unit.id));
    assert!(shared.all(|unit| unit.producer.is_none()), "no history is shared");
    // A worker that only publishes gets no cells.
    let producer = Some("kafka-clients".to_owned());
    let request = Request { producer, publisher: Some(publisher), ..fixture_request() };
    let cells = build_or_panic(&loaded, &request).cells;
    assert_eq!(cells.iter().map(|cell| cell.id.as_str()).collect::<Vec<_>>(), [mixed_id]);
}

#[test]
fn a_changed_variable_axis_or_fragment_changes_the_plan() {
    let plain = matrix_plan(UNCHANGED, UNCHANGED);
    let without_hash = |plan: &Plan| Plan { suite_hash: String::new(), ..plan.clone() };
    for (suite, fragment) in [
        (("{n: 8,", "{n: 9,"), UNCHANGED),
        (("bytes: 64", "bytes: 65"), UNCHANGED),
        (("struck: 3", "struck: 4"), UNCHANGED),
        (("partitions: [1, 3]", "partitions: [1, 4]"), UNCHANGED),
        (("partitions: [1, 3]", "partitions: [3, 1]"), UNCHANGED),
        (("[shared, key_shared]", "[shared]"), UNCHANGED),
        (UNCHANGED, ("pattern: inbox", "pattern: unguarded")),
        (UNCHANGED, ("role: consumer", "count: 2\n    role: consumer")),
    ] {
        let changed = matrix_plan(suite, fragment);
        assert_ne!(plain.suite_hash, changed.suite_hash, "{suite:?} {fragment:?}");
        assert_ne!(without_hash(&plain), without_hash(&changed), "{suite:?} {fragment:?}");
    }
    let comment = matrix_plan(("# Variables", "# Values"), ("# Pieces", "# Parts"));
    assert_ne!(plain.suite_hash, comment.suite_hash);
    assert_eq!(without_hash(&plain), without_hash(&comment));
}

#[test]
fn cells_refer_to_exactly_the_planned_units() {
    let plan = plan(&request());
    let ids: BTreeSet<&str> = plan.units.iter().map(|unit| unit.id.as_str()).collect();
    assert_eq!(ids.len(), plan.units.len(), "unit ids are unique");
    let cells: BTreeSet<&str> = plan.cells.iter().map(|cell| cell.id.as_str()).collect();
    assert_eq!(cells.len(), plan.cells.len(), "cell ids are unique");
    let mut used = BTreeSet::new();
    for cell in &plan.cells {
        assert!(!cell.controls.is_empty(), "{}", cell.id);
        used.extend(cell.subject_ids().chain([&cell.baseline]).map(String::as_str));
        used.extend(cell.controls.iter().map(|control| control.unit.as_str()));
    }
    assert_eq!(ids, used);
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-._@+~#".contains(c);
    assert!(ids.iter().all(|id| id.chars().all(is_safe)), "ids are file names");
}

#[test]
fn controls_run_once_per_client_and_baselines_once_per_server() {
    let plan = plan(&request());
    let controls: BTreeSet<&str> = plan
        .units
        .iter()
        .filter(|unit| unit.role.is_control())
        .map(|unit| unit.server.pin.as_str())
        .collect();
    assert_eq!(controls, BTreeSet::from(["4.4.0", "5.0.2"]), "the first set's servers only");
    let baselines = plan.units.iter().filter(|unit| unit.role == UnitRole::Baseline).count();
    assert_eq!(baselines, 4);
    let older = plan.cells.iter().find(|cell| cell.id.contains("@kafka-4.3.1")).unwrap();
    assert!(older.controls[0].unit.contains("@kafka-4.4.0"), "{:?}", older.controls);
    assert!(older.baseline.contains("@kafka-4.3.1"));
}

#[test]
fn a_control_is_its_scenario_with_one_defect() {
    let plan = plan(&request());
    let no_inbox = unit(&plan, "sigkill-before-ack@kafka-4.4.0+rdkafka~no-inbox");
    let subject = unit(&plan, "sigkill-before-ack@kafka-4.4.0+rdkafka");
    assert_eq!(no_inbox.workers["consumer"].pattern.as_deref(), Some("no-inbox"));
    assert_eq!(no_inbox.faults, subject.faults);
    assert_eq!(no_inbox.checks, subject.checks);
    let early = unit(&plan, "~ack-then-effect");
    assert_eq!(early.faults[0].failpoint().unwrap().point, Failpoint::AckVisible);
    let created = unit(&plan, "~subscription-created");
    let dlq = created.topology.dead_letter.as_ref().unwrap();
    assert_eq!(dlq.subscription, ResourcePresence::Created);
    assert!(matches!(created.faults[..], [FaultSpec::Admin(_)]), "nothing is withheld any more");
    assert_eq!(created.scope.faults, created.faults);
    let drops = &unit(&plan, "~log-and-ack").workers["consumer"];
    assert_eq!(drops.dead_letter.as_ref().unwrap().on_failure, OnDeadLetterFailure::LogAndAck);
}

#[test]
fn the_scope_has_the_settings_that_checks_need() {
    let plan = plan(&request());
    let late = unit(&plan, "past-limit@kafka-4.4.0");
    assert_eq!(late.scope.ack_timeout_ms, Some(1500));
    assert!(late.scope.drained);
    assert_eq!(late.scope.delivery_cap, 100);
    assert_eq!(late.scope.redriver, None);
    assert_eq!(late.scope.destinations, BTreeSet::from(["billing".to_owned()]));
    assert_eq!(late.scope.pins.len(), 3);
    assert_eq!(unit(&plan, "past-limit@pulsar-5.0.2").scope.ack_timeout_ms, Some(1000));
    let redrive = unit(&plan, "interrupted@kafka-4.4.0");
    assert_eq!(redrive.scope.redriver.as_deref(), Some(REDRIVER));
    assert_eq!(unit(&plan, "missing-subscription@").scope.redriver, None);
}

#[test]
fn waits_come_from_the_configured_timers() {
    let plan = plan(&request());
    let sum = |part: &str| unit(&plan, part).waits.iter().map(|wait| wait.ms).sum::<u64>();
    assert_eq!(sum("inside-limit@kafka-4.4.0+rdkafka"), 600);
    assert_eq!(sum("past-limit@pulsar-5.0.2+pulsar"), 1000);
    assert_eq!(sum("sigkill-before-ack@kafka-4.4.0+rdkafka"), 0, "a static member");
    assert_eq!(sum("missing-topic@kafka-4.4.0"), 540, "refusal, and two backoffs");
    assert_eq!(sum("baseline@kafka-4.4.0"), 0);
}

#[test]
fn a_killed_dynamic_member_adds_a_session_timeout_wait() {
    let mut loaded = SUITES.clone();
    for read in &mut loaded.suites {
        for scenario in &mut read.file.scenarios {
            for worker in scenario.value.workers.values_mut() {
                for options in worker.value.options.values_mut() {
                    options.remove("group.instance.id");
                }
            }
        }
    }
    let plan = build(&loaded, &request()).unwrap();
    let waits = &unit(&plan, "sigkill-before-ack@kafka-4.4.0").waits;
    assert_eq!(waits[0].ms, 45_000, "librdkafka's default");
}

#[test]
fn seeds_differ_by_unit_and_do_not_depend_on_the_rest_of_the_plan() {
    let all = plan(&request());
    let seeds: BTreeSet<u64> = all.units.iter().map(|unit| unit.seed).collect();
    assert_eq!(seeds.len(), all.units.len());
    assert!(seeds.iter().all(|seed| *seed < 1 << 53));
    let filtered = plan(&Request { filters: vec!["id(redrive/*)".to_owned()], ..request() });
    assert_eq!(filtered.cells.len(), 4);
    for unit in &filtered.units {
        assert!(all.units.contains(unit), "{}", unit.id);
    }
    let reseeded = plan(&Request { seed: 8, ..request() });
    assert!(reseeded.units.iter().zip(&all.units).all(|(new, old)| new.seed != old.seed));
}

#[test]
fn only_controls_makes_each_control_a_cell_that_has_to_fail() {
    let only = plan(&Request { subjects: SubjectMode::OnlyControls, ..request() });
    let normal = plan(&request());
    let controls: BTreeSet<&str> = normal
        .cells
        .iter()
        .flat_map(|cell| cell.controls.iter().map(|control| control.unit.as_str()))
        .collect();
    assert_eq!(only.cells.len(), controls.len());
    for cell in &only.cells {
        assert!(cell.only_control && cell.controls.is_empty());
        assert_eq!(cell.id.split_once('~').unwrap().1, cell.subject.split_once('~').unwrap().1);
    }
}

#[test]
fn a_missing_capability_makes_the_cell_unsupported_and_adds_no_units() {
    let plan = build_or_panic(&load(&[VALID]), &fixture_request());
    let cell = plan.cells.iter().find(|cell| cell.scenario == "example/every-word").unwrap();
    assert_eq!(cell.unsupported.as_ref().unwrap().capability, "dead_letter_policy");
    assert!(plan.units.iter().all(|unit| !unit.id.contains("every-word")));
    assert_eq!(cell.unsupported.as_ref().unwrap().gap(), gap::Gap::Client);
    // Without the `lacks` entry, nothing is known about the library.
    let mut request = fixture_request();
    request.manifests[0].clients.values_mut().for_each(|client| client.lacks.clear());
    let plan = build_or_panic(&load(&[VALID]), &request);
    let cell = plan.cells.iter().find(|cell| cell.scenario == "example/every-word").unwrap();
    let missing = cell.unsupported.as_ref().unwrap();
    assert_eq!(missing.capability, "worker support for dead_letter_policy");
    assert_eq!(missing.gap(), gap::Gap::Untested);
}

#[test]
fn sets_that_differ_only_in_the_database_have_distinct_ids() {
    let sets = ["new", "mixed", "new"].map(str::to_owned).to_vec();
    let filters = vec!["id(example/one)".to_owned()];
    let plan = build_or_panic(&load(&[VALID]), &Request { sets, filters, ..fixture_request() });
    let ids: Vec<&str> = plan.cells.iter().map(|cell| cell.id.as_str()).collect();
    let expected = [
        "example/one@kafka-4.3.1+rdkafka-0.39.0",
        "example/one@kafka-4.3.1+postgres-15+rdkafka-0.39.0",
    ];
    assert_eq!(ids, expected);
}

#[test]
fn an_invalid_request_is_explained() {
    let assert_error = |expected: &str, change: fn(&mut Request)| {
        let mut request = request();
        change(&mut request);
        let problems = try_plan(&request).unwrap_err();
        let describe = |problem: &Problem| format!("{}|{:?}", problem.message, problem.help);
        let text: String = problems.iter().map(describe).collect();
        assert!(text.contains(expected), "{text}");
    };
    assert_error("did you mean `quick`", |request| request.profile = Some("quik".into()));
    assert_error("did you mean `current`", |request| request.sets = vec!["curent".into()]);
    assert_error("no pin set selected", |request| request.sets.clear());
    assert_error("invalid pin", |request| request.overrides = vec!["kafka".into()]);
    assert_error("did you mean `kafka`", |request| request.overrides = vec!["kafak=1".into()]);
    assert_error("invalid version `new`", |request| request.overrides = vec!["kafka=new".into()]);
    assert_error("no cells selected", |request| request.filters = vec!["id(nothing)".into()]);
    assert_error("no worker has a", |request| request.manifests.clear());
    let all = build(&load(&["fixtures/suites/invalid"]), &request()).unwrap_err();
    assert!(all.len() > 90, "every problem of every file: {}", all.len());
}
