//! Tests of Maven projects, with a script in the place of `mvn`.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use super::{describe, repository, samples};
use crate::dependencies::checkout::search;
use crate::dependencies::maven::Maven;

/// The last argument names the output file.
const WRITE_TREES: &str = r#"echo "$@" >> calls; for last; do :; done; cp trees "${last#*=}""#;

fn reactor() -> TempDir {
    let module = |id| format!("<project><parent/><artifactId>{id}</artifactId></project>");
    repository(&[
        ("pom.xml", samples::POM),
        ("lib/pom.xml", module("lib").as_str()),
        ("app/pom.xml", module("app").as_str()),
        ("app/src/test/resources/pom.xml", "not a POM"),
        ("trees", samples::MAVEN_TREES),
    ])
}

fn maven(script: &str) -> Maven {
    let launcher_arguments = vec!["-c".into(), script.into(), "mvn".into()];
    Maven { program: "sh".into(), launcher_arguments, ..Maven::default() }
}

fn error_of(maven: &Maven) -> String {
    maven.resolve(&reactor().path().join("pom.xml")).unwrap_err().to_string()
}

#[test]
fn a_reactor_is_resolved_once_and_without_its_tests() {
    let root = reactor();
    let clients = search(root.path(), &maven(WRITE_TREES)).unwrap();
    assert_eq!(describe(&clients), "kafka-clients 4.4.0, pulsar-client-java 4.0.7");
    assert_eq!(clients.locked[0].file, root.path().join("app/pom.xml"));
    assert!(clients.errors.is_empty());
    assert_eq!(fs::read_to_string(root.path().join("calls")).unwrap().lines().count(), 1);
}

#[test]
fn a_module_is_resolved_in_its_reactor() {
    let root = reactor();
    let clients = maven(WRITE_TREES).resolve(&root.path().join("app/pom.xml")).unwrap();
    assert_eq!(describe(&clients), "kafka-clients 4.4.0");
    let call = fs::read_to_string(root.path().join("calls")).unwrap();
    assert!(call.contains("--also-make --projects app/pom.xml"), "{call}");
}

#[test]
fn a_dependency_without_a_pom_makes_the_result_incomplete() {
    let warning = "[WARNING] The POM for shop:events:jar:1.0 is missing, no dependency information";
    let script = format!("echo '{warning}'; {WRITE_TREES}");
    let clients = search(reactor().path(), &maven(&script)).unwrap();
    assert_eq!(clients.locked.len(), 2);
    assert!(clients.errors[0].to_string().contains("POM of shop:events:jar:1.0, which may bring"));
}

#[test]
fn a_failed_module_does_not_hide_the_others() {
    let clients = search(reactor().path(), &maven(&format!("{WRITE_TREES}; exit 1"))).unwrap();
    assert_eq!(clients.locked.len(), 2);
    assert!(clients.errors[0].to_string().contains("Maven failed"));
}

#[test]
fn a_project_without_dependencies_needs_no_maven() {
    let root = repository(&[("pom.xml", "<project><artifactId>a</artifactId></project>")]);
    let clients = search(root.path(), &maven("exit 1")).unwrap();
    assert!(clients.errors.is_empty() && clients.files.len() == 1);
}

#[test]
fn each_failure_of_maven_has_its_message() {
    let missing = Maven { program: "no-such-program-anywhere".into(), ..Maven::default() };
    assert!(error_of(&missing).contains("install Maven"));
    assert!(error_of(&maven("true")).contains("no dependency tree"));
    let endless = Maven { time_limit: Duration::ZERO, ..maven("exec sleep 60") };
    assert!(error_of(&endless).contains("did not finish"));
    let log = "[FATAL] Non-resolvable parent POM in shop (https://packages.example/hunter2/maven)";
    let error = error_of(&maven(&format!("echo '[INFO] Scanning'; echo '{log}'; exit 1")));
    assert!(error.contains("Non-resolvable parent POM"), "{error}");
    assert!(!error.contains("hunter2") && !error.contains("Scanning"), "{error}");
}
