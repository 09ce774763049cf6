//! Checks the changes of dependency files against what the clients send.

use super::*;
use crate::names::client_software::Software;
use crate::plan::declared_clients::DeclaredClient;

/// From `FILE PRODUCT VERSION`, which `NATIVE VERSION` can follow.
fn declared(line: &str) -> DeclaredClient {
    let words = Vec::from_iter(line.split(' '));
    let bundled = words.get(3).map(|native| Release::new(native, words[4]));
    DeclaredClient { file: words[0].to_owned(), release: Release::new(words[1], words[2]), bundled }
}

/// From the `NAME VERSION` of ApiVersions, Pulsar's `client_version`, or a client id.
fn consumer(sent: &str) -> Libraries {
    let software = match sent.split_once(' ') {
        Some((name, version)) => Software::of_api_versions(name.as_bytes(), version.as_bytes()),
        None if sent.starts_with("Pulsar") => Software::of_pulsar(sent.as_bytes()),
        None => Software::of_client_id(sent.as_bytes()),
    };
    Libraries::from([(String::from("consumer"), vec![software.library()])])
}

fn files(old: &[&str], new: &[&str]) -> DeclaredClients {
    let [old, new] = [old, new].map(|lines| lines.iter().copied().map(declared).collect());
    DeclaredClients { old, new }
}

/// The numbers of untested and of unconfirmed changes.
fn doubts(files: &DeclaredClients, [old, new]: [&str; 2]) -> (usize, usize) {
    let clients = RunClients::compare(consumer(old), consumer(new), files);
    (clients.untested.len(), clients.unconfirmed.len())
}

const CONFIRMED: (usize, usize) = (0, 0);
const UNTESTED: (usize, usize) = (1, 0);
const UNCONFIRMED: (usize, usize) = (0, 1);
const OLD_PULSAR: &str = "requirements.txt pulsar-client-python 3.10.0 pulsar-client-cpp 4.0.1";
const NEW_PULSAR: &str = "requirements.txt pulsar-client-python 3.13.0 pulsar-client-cpp 4.2.0";

#[test]
fn a_wrapper_is_checked_by_the_native_library_that_it_sends() {
    let bump = files(&[OLD_PULSAR], &[NEW_PULSAR]);
    assert_eq!(doubts(&bump, ["Pulsar-CPP-v4.0.1", "Pulsar-CPP-v4.2.0"]), CONFIRMED);
    assert_eq!(doubts(&bump, ["Pulsar-CPP-v4.0.1"; 2]), UNTESTED);
    assert_eq!(doubts(&bump, ["Pulsar-CPP-v4.0.1", "Pulsar-CPP-v4.1.0"]), UNTESTED);
    assert_eq!(doubts(&bump, ["Pulsar-CPP-v4.1.0", "Pulsar-CPP-v4.2.0"]), UNTESTED);
    let ran = consumer("Pulsar-CPP-v4.2.0");
    assert_eq!(
        RunClients::compare(ran.clone(), ran, &bump).describe_untested(),
        "requirements.txt changes pulsar-client-python 3.10.0 → 3.13.0, but both sides ran \
         pulsar-client-cpp 4.2.0"
    );
}

#[test]
fn a_change_that_the_connections_cannot_show_is_only_unconfirmed() {
    for (old, new, sent) in [
        (
            "requirements.txt pulsar-client-python 3.12.0 pulsar-client-cpp 4.2.0",
            NEW_PULSAR,
            "Pulsar-CPP-v4.2.0",
        ),
        ("requirements.txt pulsar-client-python 9.0.0", NEW_PULSAR, "Pulsar-CPP-v4.2.0"),
        (OLD_PULSAR, NEW_PULSAR, "Pulsar-Java-v4.2.0"),
        (OLD_PULSAR, NEW_PULSAR, "aiokafka-0.15.0"),
        ("uv.lock aiokafka 0.14.0", "uv.lock aiokafka 0.15.0", "billing"),
        ("uv.lock aiokafka 0.15.0", "uv.lock aiokafka 0.15.0.post1", "aiokafka-0.15.0"),
        ("go.mod sarama 1.45.0", "go.mod sarama 1.46.0", "sarama v1.45.0"),
        (
            "uv.lock confluent-kafka 2.12.1 librdkafka 2.12.1",
            "uv.lock confluent-kafka 2.16.2 librdkafka 2.16.0",
            "librdkafka 2.16.0",
        ),
    ] {
        assert_eq!(doubts(&files(&[old], &[new]), [sent; 2]), UNCONFIRMED, "{old}, {sent}");
    }
}

#[test]
fn the_change_of_another_project_does_not_count() {
    let [old, new] = ["mail/go.mod franz-go 1.20.0", "mail/go.mod franz-go 1.22.6"];
    let own = "billing/go.mod franz-go 1.22.6";
    assert_eq!(doubts(&files(&[own, old], &[own, new]), ["kgo v1.22.6"; 2]), UNCONFIRMED);
    assert_eq!(doubts(&files(&[old], &[new]), ["kgo v1.18.0"; 2]), UNCONFIRMED);
    assert_eq!(doubts(&files(&[old], &[new]), ["kgo v1.22.6"; 2]), UNTESTED);
}

#[test]
fn a_change_counts_once_and_across_files() {
    let old = ["requirements.txt aiokafka 0.14.0", "requirements-dev.txt aiokafka 0.14.0"];
    let new = ["uv.lock aiokafka 0.15.0", "tools/uv.lock aiokafka 0.15.0"];
    assert_eq!(doubts(&files(&old, &new), ["aiokafka-0.12.0"; 2]), UNTESTED);
    assert_eq!(files(&old, &["uv.lock aiokafka 0.14.0"]).changes(), []);
}

#[test]
fn one_service_of_a_pipeline_confirms_a_change() {
    let bump = files(&["uv.lock aiokafka 0.14.0"], &["uv.lock aiokafka 0.15.0"]);
    let [mut old, mut new] = ["aiokafka-0.14.0", "aiokafka-0.15.0"].map(consumer);
    let unchanged = old["consumer"].clone();
    old.insert(String::from("audit"), unchanged.clone());
    new.insert(String::from("audit"), unchanged);
    let clients = RunClients::compare(old, new, &bump);
    assert_eq!((clients.untested.len(), clients.unconfirmed.len()), CONFIRMED);
}
