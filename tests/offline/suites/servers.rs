//! Tests how server pins are planned: release lines, images, missing features and upgrade paths.

use ackproof::Plan;
use ackproof::internals::{NO_ADDRESSES, ServerKey, ServerKind, Unit, server_spec};

use super::project::{FULL_SUITE, PINS, Project, edited};

const VENDOR: &str = include_str!("../../../fixtures/vendor-image/pins.yaml");
const SUITES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/suites");

fn plan(project: &Project, arguments: &str) -> Plan {
    serde_json::from_str(&project.run(&format!("plan --json {arguments}")).0).unwrap()
}

fn first_unit(project: &Project, arguments: &str) -> Unit {
    plan(project, arguments).units.remove(0)
}

#[test]
fn a_pin_gives_the_version_and_the_image() {
    let with_digest = format!("localhost:5000/db:17.5@sha256:{}", "0".repeat(64));
    for (pin, version, image) in [
        ("17-alpine", "17-alpine", "postgres:17-alpine"),
        (with_digest.as_str(), "17.5", with_digest.as_str()),
        ("17=acme/db:stable", "17", "acme/db:stable"),
    ] {
        let in_file = Project::new(FULL_SUITE)
            .with_file("pins.yaml", edited(PINS, "16", &format!("'{pin}'")));
        let option = format!(". --pin postgres={pin}");
        for unit in [first_unit(&in_file, "."), first_unit(&Project::new(FULL_SUITE), &option)] {
            let spec = server_spec(&unit.database, NO_ADDRESSES).unwrap();
            assert_eq!((spec.pin.as_str(), spec.upstream_image.as_str()), (version, image));
            assert!(!spec.command.concat().contains("ackproof:"));
        }
    }
}

#[test]
fn a_described_image_changes_the_container_of_its_version_only() {
    let project = Project::new(FULL_SUITE).with_file("vendor.yaml", VENDOR);
    let other_version = first_unit(&project, ". --pin kafka=4.4.0").server;
    assert_eq!(other_version, ServerKey::new(ServerKind::Kafka, "4.4.0"));
    let key = first_unit(&project, ". --pin kafka=4.4.0-vendor").server;
    let spec = server_spec(&key, NO_ADDRESSES).unwrap();
    let env = |name: &str| spec.env.iter().find(|(key, _)| key == name).unwrap().1.as_str();
    assert_eq!(spec.command, ["serve", env("CLUSTER_ID")]);
    assert_eq!(spec.ports, [(0, 19092), (0, 19095)]);
    assert!(env("STREAM_CFG_LISTENERS").starts_with("LINK://:19092,OBSERVER://:19095,"));
    assert_eq!([spec.data_path.as_str(), env("STREAM_CFG_LOG_DIRS")], ["/srv/stream"; 2]);
    assert!(env("STREAM_JAVA_OPTIONS").starts_with(env("KAFKA_HEAP_OPTS")));
}

#[test]
fn a_secret_of_an_image_is_not_stored_in_the_plan() {
    let vendor = edited(VENDOR, "    env:\n", "    env:\n      LICENSE_TOKEN: FAKE-9f8e7d6c5b\n");
    let project = Project::new(FULL_SUITE).with_file("vendor.yaml", vendor);
    let plan = project.plan(". --pin kafka=4.4.0-vendor").to_string();
    assert!(plan.contains("{env:LICENSE_TOKEN}") && !plan.contains("FAKE"), "{plan}");
}

#[test]
fn an_invalid_description_is_one_problem_with_its_fix() {
    for (from, to, fix) in [
        ("/srv/stream", "data", "absolute path"),
        ("{cluster_id}", "{clusterid}", "unknown placeholder `{clusterid}`"),
        ("19095", "19092", "distinct ports"),
        ("19095", "9093", "controller"),
        ("server: kafka", "server: pulsar", "remove `version_probe`"),
        ("ackproof/vendor", "Not valid", "docker pull"),
    ] {
        let project = Project::new(FULL_SUITE).with_file("vendor.yaml", edited(VENDOR, from, to));
        let problem = project.only_problem();
        assert!(problem.rendered.contains(fix), "{problem}");
    }
}

#[test]
fn two_images_cannot_share_a_version() {
    let pins = format!("{PINS}  acme: {{kafka: 'acme/kafka:4.2.0', postgres: 16}}\n");
    let project = Project::new(FULL_SUITE).with_file("pins.yaml", pins);
    let sets = vec!["current".to_owned(), "acme".to_owned()];
    let request = ackproof::Request { sets, ..Default::default() };
    let loaded = ackproof::load(&[project.path("")]);
    let problems = ackproof::build_plan(&loaded, &request).unwrap_err();
    assert_eq!(problems[0].message, "kafka 4.2.0 is pinned to two different images");
}

#[test]
fn a_feature_is_unsupported_before_its_first_release() {
    let project = Project::new(FULL_SUITE);
    std::os::unix::fs::symlink(SUITES, project.path("shipped")).unwrap();
    for (file, feature, before, since) in [
        ("reports/b66", "consumer_protocol", "3.9.2", "4.0"),
        ("share-groups/record-locks", "share_groups", "4.1", "4.2.0"),
        ("reports/b68", "share_group_limits", "4.2.2", "4.3"),
    ] {
        for (pin, expected) in [(before, Some(feature)), (since, None)] {
            let plan =
                plan(&project, &format!("shipped/{file}.yaml --workers java --pin kafka={pin}"));
            let unsupported = plan.cells[0].unsupported.as_ref();
            let missing_feature = unsupported.map(|missing| missing.capability.as_str());
            assert_eq!(missing_feature, expected, "{file} on {pin}");
            assert_eq!(plan.units.is_empty(), expected.is_some());
        }
    }
}

#[test]
fn an_upgrade_suite_uses_the_paths_beside_it_unless_others_are_given() {
    let upgrade_paths = "kind: pins\npaths: [{server: postgres, from: 15, to: 18}]\n";
    let project = Project::new(FULL_SUITE).with_file("own.yaml", upgrade_paths);
    std::os::unix::fs::symlink(SUITES, project.path("shipped")).unwrap();
    for (extra_file, id_part) in [("", "-to-19"), (" pins.yaml", "-to-19"), (" own.yaml", "-to-18")]
    {
        let files = format!("shipped/upgrade/database.yaml{extra_file}");
        project.run(&format!("validate {files}"));
        let cells = plan(&project, &files).cells;
        assert!(cells.iter().all(|cell| cell.id.contains(id_part)), "{files}");
    }
}
