//! Tests of whole repositories.

use super::{describe, repository, samples};
use crate::dependencies::{Clients, clients_of};

fn search(files: &[(&str, &str)]) -> Clients {
    clients_of(repository(files).path()).unwrap()
}

#[test]
fn a_client_without_a_supported_lock_file_is_unlocked() {
    let poetry = "[tool.poetry.group.main.dependencies]\naiokafka = '^0.12'";
    let extra = "[project.optional-dependencies]\nkafka = ['aiokafka']";
    let renamed = "[target.'cfg(unix)'.dependencies]\nbroker = {package = 'pulsar', version = '6'}";
    let spring = "implementation(\"org.springframework.kafka:spring-kafka\")";
    for (name, text, product, advice) in [
        ("pyproject.toml", poetry, "aiokafka?", "poetry lock"),
        ("pyproject.toml", extra, "aiokafka?", "uv lock"),
        ("Pipfile", "[packages]\nkafka-python = '*'", "kafka-python?", "pipenv requirements"),
        ("setup.py", "setup(install_requires=['aiokafka>=0.8'])", "aiokafka?", "pip freeze"),
        ("package.json", r#"{"dependencies": {"k": "npm:kafkajs@2"}}"#, "kafkajs?", "npm install"),
        ("yarn.lock", "\"kafkajs@npm:^2.2.4\":\n  version: 2.2.4", "kafkajs?", "cdxgen"),
        ("pnpm-lock.yaml", "  /@platformatic/kafka@1.2.0:", "platformatic-kafka?", "cdxgen"),
        ("Cargo.toml", renamed, "pulsar-rs?", "cargo generate-lockfile"),
        ("app/build.gradle.kts", spring, "kafka-clients?", "--write-locks"),
    ] {
        let clients = search(&[(name, text)]);
        assert_eq!(describe(&clients), product, "{text}");
        assert!(clients.unlocked[0].to_string().contains(advice), "{text}");
    }
}

#[test]
fn a_mention_is_not_a_dependency() {
    let gradle = "// kafka-clients\ntestImplementation 'org.apache.kafka:kafka-clients:3.9.1'";
    let clients = search(&[
        ("Cargo.toml", "[package]\nname = 'pulsar'\nkeywords = ['kafka']"),
        ("build.gradle", gradle),
        ("pnpm-lock.yaml", "    peerDependencies:\n      kafkajs: '*'\n  '@types/kafkajs@1.9.0':"),
        ("constraints.txt", "aiokafka==0.12.0"),
        ("sbom.json", r#"{"spdxVersion": "SPDX-2.3"}"#),
    ]);
    assert_eq!(describe(&clients), "");
    assert!(clients.errors.is_empty());
    assert_eq!(clients.files.len(), 4);
}

#[test]
fn a_lock_file_settles_the_ranges_of_its_project() {
    let pin = "aiokafka==0.12.0";
    let catalog = "kafka = { module = 'org.apache.kafka:kafka-clients', version = '3.9.1' }";
    let member = r#"{"name": "orders", "dependencies": {"kafkajs": "^2"}}"#;
    for files in [
        [("requirements.in", "aiokafka"), ("requirements.txt", pin)],
        [("requirements.txt", "aiokafka"), ("constraints.txt", pin)],
        [("setup.cfg", "install_requires = aiokafka"), ("requirements/prod.txt", pin)],
        [("services/orders/pyproject.toml", samples::PYPROJECT), ("uv.lock", samples::UV_LOCK)],
        [("apps/orders/package.json", member), ("package-lock.json", samples::PACKAGE_LOCK)],
        [("gradle/libs.versions.toml", catalog), ("app/gradle.lockfile", samples::GRADLE_LOCK)],
        [("app/build.gradle", catalog), ("bom.json", samples::CYCLONEDX_JSON)],
    ] {
        let clients = search(&files);
        assert!(clients.unlocked.is_empty() && !clients.locked.is_empty(), "{}", files[0].0);
    }
}

#[test]
fn another_lock_file_settles_nothing() {
    for files in [
        [("billing/requirements.txt", "pulsar-client>=3"), ("uv.lock", samples::UV_LOCK)],
        [("pyproject.toml", samples::PYPROJECT), ("poetry.lock", samples::POETRY_LOCK)],
        [("requirements.txt", "aiokafka"), ("requirements-dev.txt", "aiokafka==0.12.0")],
    ] {
        assert_eq!(search(&files).unlocked.len(), 1, "{}", files[0].0);
    }
}

#[test]
fn vendored_installed_and_ignored_trees_are_skipped() {
    let other = "kafka-python==2.0.2";
    let clients = search(&[
        (".gitignore", "/dist\n*.txt"),
        ("requirements.txt", "-r requirements/base.txt"),
        ("requirements/base.txt", "aiokafka==0.12.0"),
        ("dist/requirements.txt", other),
        ("vendor/requirements.txt", other),
        ("web/node_modules/a/package-lock.json", samples::PACKAGE_LOCK),
        ("env/pyvenv.cfg", ""),
        ("env/requirements.txt", other),
        ("base/.git/HEAD", ""),
        ("base/requirements.txt", other),
    ]);
    assert_eq!(describe(&clients), "aiokafka 0.12.0");
}

#[test]
fn an_unreadable_file_does_not_hide_the_others() {
    let clients = search(&[("a/uv.lock", "<<<<<<<"), ("b/requirements.txt", "aiokafka==0.12.0")]);
    assert_eq!(describe(&clients), "aiokafka 0.12.0");
    assert_eq!(clients.errors.len(), 1);
    assert!(clients.errors[0].to_string().contains("a/uv.lock: line 1"));
    assert!(clients_of(&repository(&[]).path().join("absent")).is_err());
}
