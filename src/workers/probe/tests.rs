//! Probes against small shell scripts that keep the protocol, or break it in one way.
//! A script comes in; the answer of a probe is compared.
//! It must never need a server or a client library.

use std::sync::atomic::{AtomicU32, Ordering};

use super::*;

const HELLO: &str = concat!(
    r#"{"type":"hello","protocol":1,"language":"shell","#,
    r#""clients":{"kafka":{"library":"none","version":"1"}},"#,
    r#""capabilities":{"kafka":["manual_commit"]}}"#
);

fn manifest() -> Manifest {
    serde_json::from_value(json!({
        "kind": "worker", "name": "shell", "language": "shell",
        "toolchain": {"name": "sh", "probe": ["true"]},
        "inputs": [], "build": {"command": ["true"], "artifact": "none"}, "run": ["sh"],
        "clients": {"kafka": {"library": "none", "version": "1",
                              "capabilities": ["manual_commit"], "lacks": []}},
    }))
    .expect("a manifest")
}

/// Asks a worker that says hello and then does what the script says.
async fn asked(asked: Probe, script: &str) -> Option<String> {
    let script = format!("echo '{HELLO}'\n{script}");
    raw(asked, &script).await
}

async fn raw(asked: Probe, script: &str) -> Option<String> {
    // What carries a mark is ended with it, and tests run side by side.
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let serial = NEXT.fetch_add(1, Ordering::Relaxed);
    let mark = format!("test-{}-probe-{serial}", std::process::id());
    let program = Program {
        command: vec!["sh".into(), "-c".into(), script.into()],
        folder: std::env::temp_dir(),
        env: Default::default(),
        image: None,
    };
    let spawner = Spawner::start().expect("a spawner");
    let asked = (asked, BrokerKind::Kafka);
    let answer = probe(&spawner, &program, &manifest(), asked, &mark).await.expect("started");
    assert_eq!(crate::env::family::members(&format!("{mark}/probe/1")), [0_u32; 0]);
    answer.wrong
}

/// Reads a line and refuses it with all that it holds.
const REFUSES: &str = r#"read -r line; echo "cannot take $line" >&2; exit 64"#;

#[tokio::test]
async fn a_worker_that_refuses_what_it_does_not_know_is_right() {
    for probe in Probe::ALL {
        let script = match probe {
            Probe::Hello | Probe::InputClosed => "read -r line; exit 74",
            Probe::InputClosedConnecting => "read -r line; read -r line; exit 74",
            _ => REFUSES,
        };
        assert_eq!(asked(probe, script).await, None, "{probe:?}");
    }
}

#[tokio::test]
async fn a_worker_that_takes_what_it_does_not_know_is_told_so() {
    let other = asked(Probe::UnknownField, "read -r line; exit 0").await.expect("wrong");
    assert!(other.contains("code 0, expected 64"), "{other}");
    let silent = asked(Probe::UnknownOption, "read -r line; exit 64").await.expect("wrong");
    assert!(silent.contains("does not mention `xylophone`"), "{silent}");
    let bye = r#"read -r line; echo '{"type":"bye","reason":"stopped"}'; exit 64"#;
    let bye = asked(Probe::UnknownPattern, bye).await.expect("wrong");
    assert!(bye.contains("clean shutdown"), "{bye}");
}

/// One that takes whatever comes, and ends well, breaks every rule but the first.
#[tokio::test]
async fn no_rule_can_be_broken_unseen() {
    for probe in Probe::ALL.into_iter().filter(|probe| *probe != Probe::Hello) {
        let wrong = asked(probe, "read -r line; exit 0").await;
        assert!(wrong.is_some_and(|wrong| wrong.contains("code 0, expected")), "{probe:?}");
    }
}

#[tokio::test]
async fn a_worker_that_stays_is_ended() {
    let stays = asked(Probe::InputClosed, "exec sleep 600").await.expect("wrong");
    assert!(stays.contains("still running after"), "{stays}");
}

#[tokio::test]
async fn a_hello_that_is_not_the_manifests_is_told_apart() {
    let said = |from: &str, to: &str| format!("echo '{}'", HELLO.replace(from, to));
    for (from, to, expected) in [
        ("\"protocol\":1", "\"protocol\":2", "version 2"),
        ("\"shell\"", "\"fish\"", "reports language `fish`"),
        ("\"version\":\"1\"", "\"version\":\"2\"", "none 2, but the manifest declares none 1"),
        ("[\"manual_commit\"]", "[]", "[] on kafka, but the manifest declares [manual_commit]"),
        ("\"kafka\":{", "\"pulsar\":{", "reports no client for kafka"),
    ] {
        let wrong = raw(Probe::Hello, &said(from, to)).await.expect("wrong");
        assert!(wrong.contains(expected), "{wrong}");
    }
    let first = raw(Probe::Hello, r#"echo '{"type":"ready"}'"#).await.expect("wrong");
    assert!(first.contains("not `hello`"), "{first}");
    let ended = raw(Probe::Hello, "echo no toolchain >&2; exit 3").await.expect("wrong");
    assert!(ended.contains("code 3 before `hello`") && ended.contains("no toolchain"), "{ended}");
    let people = raw(Probe::Hello, "echo Welcome").await.expect("wrong");
    assert!(people.contains("stderr"), "{people}");
}
