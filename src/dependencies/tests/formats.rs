//! Tests of single files.

use std::fs;
use std::path::Path;

use super::{describe, repository, samples};
use crate::dependencies::{Clients, bundled_with, clients_in, is_dependency_file};
use crate::names::release::Release;

/// Reads the first file.
fn read(files: &[(&str, &str)]) -> Clients {
    clients_in(&repository(files).path().join(files[0].0)).unwrap()
}

fn error_of(name: &str, text: &str) -> String {
    clients_in(&repository(&[(name, text)]).path().join(name)).unwrap_err().to_string()
}

#[test]
fn each_format_gives_its_clients() {
    let expected = [
        "aiokafka 0.12.0, confluent-kafka 2.16.2 (librdkafka 2.16.0), \
         pulsar-client-python 3.14.0-a1",
        "confluent-kafka 2.12.0, pulsar-client-python 3.13.0 (pulsar-client-cpp 4.2.0)",
        "confluent-kafka 2.9.0 (librdkafka 2.8.0)",
        "pulsar-rs 6.9.1, rdkafka 0.39.0 (librdkafka 2.12.1)",
        "confluent-kafka-go 2.5.4 (librdkafka 2.5.3), franz-go 1.19.5, \
         pulsar-client-go 0.14.1-0.20250102030405-0a1b2c3d4e5f, sarama 1.38.1, kafka-go?",
        "kafkajs 1.16.0, kafkajs 2.2.4, node-rdkafka 3.6.1 (librdkafka 2.12.0)",
        "confluent-kafka-javascript 1.7.0 (librdkafka 2.12.1), kafkajs 1.16.0, pulsar-client-node?",
        "kafka-clients 3.9.1, pulsar-client-java 4.0.7",
        "kafka-clients 3.9.1, platformatic-kafka 1.2.0, rdkafka 0.39.0 (librdkafka 2.12.1), \
         sarama 1.45.0",
        "kafka-clients 3.9.1, pulsar-client-python 3.13.0 (pulsar-client-cpp 4.2.0)",
        "pulsar-client-python?",
    ];
    assert_eq!(expected.len(), samples::FILES.len());
    for (file, expected) in samples::FILES.into_iter().zip(expected) {
        assert_eq!(describe(&read(&[file])), expected, "{}", file.0);
    }
}

#[test]
fn the_encoding_and_the_line_endings_do_not_matter() {
    for (name, text) in samples::FILES {
        let root = repository(&[(name, text)]);
        let path = root.path().join(name);
        let clean = describe(&clients_in(&path).unwrap());
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [windows.into_bytes(), utf16] {
            fs::write(&path, bytes).unwrap();
            assert_eq!(describe(&clients_in(&path).unwrap()), clean, "{name}");
        }
    }
}

#[test]
fn a_requirement_without_one_version_is_unlocked() {
    for line in [
        "confluent-kafka",
        "confluent-kafka[avro-]>=2,<3",
        "confluent-kafka==2.*",
        "confluent-kafka~=2.3.0",
        "confluent-kafka @ git+https://deploy:hunter2@git.example/fork.git@main",
        "git+https://deploy:hunter2@git.example/confluent-kafka-python.git@v2.3.0",
        "-e git+https://git.example/fork.git#egg=confluent_kafka",
        "./vendor/confluent-kafka-2.3.0.tar.gz",
        "faststream[cli,confluent]==0.5.0",
    ] {
        let clients = read(&[("requirements.txt", line)]);
        assert_eq!(describe(&clients), "confluent-kafka?", "{line}");
        assert!(!clients.unlocked[0].to_string().contains("hunter2"));
    }
    let message = read(&[("deps.txt", "aiokafka>=0.8")]).unlocked[0].to_string();
    assert!(message.contains("names `aiokafka` without an exact version: pin it"), "{message}");
    let wheel = read(&[("requirements.txt", "./wheels/aiokafka-0.12.0-cp312-none-any.whl")]);
    assert_eq!(describe(&wheel), "aiokafka 0.12.0");
}

#[test]
fn a_pin_for_one_python_version_leaves_the_range_for_another_open() {
    let text = "aiokafka==0.8.1; python_version < '3.9'\naiokafka>=0.12; python_version >= '3.9'";
    assert_eq!(describe(&read(&[("requirements.txt", text)])), "aiokafka 0.8.1, aiokafka?");
}

#[test]
fn a_constraint_pins_only_what_is_required() {
    let clients = read(&[
        ("requirements/prod.txt", "-r base.txt\n--constraint=../pins.txt"),
        ("requirements/base.txt", "-rprod.txt\naiokafka>=0.8"),
        ("pins.txt", "aiokafka==0.12.0\nkafka-python==2.0.2"),
    ]);
    assert_eq!(describe(&clients), "aiokafka 0.12.0");
    assert!(!clients.locked[0].file.to_string_lossy().contains("requirements"));
}

#[test]
fn an_error_names_the_line_and_quotes_no_text() {
    let url = "https://deploy:hunter2@packages.example";
    for (name, text, expected) in [
        ("requirements.txt", "six\naiokafka=0.12".to_owned(), "line 2 is not valid"),
        ("requirements.txt", "-r absent.txt".to_owned(), "absent.txt"),
        ("requirements.txt", format!("-r {url}/base.txt"), "requirements from a URL"),
        ("uv.lock", format!("version = 1\npackage = \"{url}\""), "line 2 is not valid TOML"),
        ("package-lock.json", format!("{{\n\"packages\": \"{url}\"}}"), "line 2 is not valid JSON"),
        ("go.mod", "module a\nrequire (\n\tb v1.0.0\n".to_owned(), "line 2 is not valid"),
        ("go.mod", "module a\n<<<<<<< HEAD\n".to_owned(), "line 2 is not valid"),
        ("gradle.lockfile", "<<<<<<< HEAD".to_owned(), "line 1 is not valid"),
        ("bom.xml", "<bom>\n<components>".to_owned(), "is not valid XML"),
        ("bom.json", r#"{"spdxVersion": "SPDX-2.3"}"#.to_owned(), "not a CycloneDX document"),
        ("notes.md", String::new(), "is not a dependency file"),
    ] {
        let error = error_of(name, &text);
        assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn the_number_of_another_build_is_not_a_version() {
    let confluent = "org.apache.kafka:kafka-clients:7.6.0-ccs=runtimeClasspath";
    let clients = read(&[("gradle.lockfile", confluent)]);
    assert_eq!(describe(&clients), "kafka-clients?");
    assert!(clients.unlocked[0].to_string().contains("Confluent's build 7.6.0-ccs"));
    let fork = "require github.com/IBM/sarama v1.45.0\n\
                replace github.com/IBM/sarama => git.example/shop/sarama v0.1.0";
    assert_eq!(describe(&read(&[("go.mod", fork)])), "sarama?");
}

#[test]
fn a_lock_file_of_several_megabytes_is_read() {
    let wheel = format!("    {{ url = \"https://packages.example/{}\" }},\n", "a".repeat(250));
    let mut text = samples::UV_LOCK.to_owned();
    for number in 0..2000 {
        let wheels = wheel.repeat(10);
        text += &format!("[[package]]\nname = \"p{number}\"\nwheels = [\n{wheels}]\n");
    }
    assert_eq!(read(&[("uv.lock", text.as_str())]).locked.len(), 2);
}

#[test]
fn a_comment_ends_at_any_line_break() {
    for line_break in ["\n", "\r\n", "\r"] {
        let text = ["# Clients", "aiokafka==0.15.0", ""].join(line_break);
        let dir = repository(&[("requirements.TXT", &text)]);
        let clients = clients_in(&dir.path().join("requirements.TXT")).unwrap();
        assert_eq!(clients.locked[0].release, Release::new("aiokafka", "0.15.0"));
    }
}

#[test]
fn files_and_products_are_known_by_name() {
    for name in ["requirements-prod.txt", "requirements/base.txt", "a/pom.xml", "app.cdx.json"] {
        assert!(is_dependency_file(Path::new(name)), "{name}");
    }
    for name in ["CMakeLists.txt", "go.sum", "tsconfig.json", "requirements.md", "3.13.0"] {
        assert!(!is_dependency_file(Path::new(name)), "{name}");
    }
    assert_eq!(bundled_with(&Release::new("confluent-kafka", "99.0.0")), None);
}
