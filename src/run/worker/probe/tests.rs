//! Runs the probes against shell scripts that follow the protocol, or violate it in one way.

use std::sync::atomic::{AtomicU32, Ordering};

use super::*;

const HELLO: &str = concat!(
    r#"{"type":"hello","protocol":1,"language":"shell","#,
    r#""clients":{"kafka":{"library":"none","version":"1"}},"#,
    r#""capabilities":{"kafka":["manual_commit"]}}"#
);

fn manifest() -> WorkerManifest {
    serde_json::from_value(json!({
        "kind": "worker", "name": "shell", "language": "shell",
        "toolchain": {"name": "sh", "probe": ["true"]},
        "inputs": [], "build": {"command": ["true"], "artifact": "none"}, "run": ["sh"],
        "clients": {"kafka": {"library": "none", "version": "1",
                              "capabilities": ["manual_commit"], "lacks": []}},
    }))
    .expect("a manifest")
}

/// Probes a worker that sends `hello` and then runs the script. Returns the violation, if any.
async fn probe_after_hello(kind: ProtocolProbe, script: &str) -> Option<String> {
    let script = format!("echo '{HELLO}'\n{script}");
    probe_script(kind, &script).await
}

async fn probe_script(kind: ProtocolProbe, script: &str) -> Option<String> {
    // Processes are killed by tag, and tests run in parallel.
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let serial = NEXT.fetch_add(1, Ordering::Relaxed);
    let tag = format!("test-{}-probe-{serial}", std::process::id());
    let program = ProcessSpec {
        network: None,
        command: vec!["sh".into(), "-c".into(), script.into()],
        folder: std::env::temp_dir(),
        env: Default::default(),
        image: None,
    };
    let spawner = Spawner::start().expect("a spawner");
    let case = (kind, BrokerKind::Kafka);
    let result = run_probe(&spawner, &program, &manifest(), case, &tag).await.expect("started");
    assert_eq!(crate::host::process::tree::members(&format!("{tag}/probe/1")), [0_u32; 0]);
    result.wrong
}

/// Reads a line, and rejects it with an error that quotes it.
const REJECT_LINE: &str = r#"read -r line; echo "cannot take $line" >&2; exit 64"#;

#[tokio::test]
async fn a_worker_that_rejects_invalid_input_passes() {
    for kind in ProtocolProbe::ALL {
        let script = match kind {
            ProtocolProbe::Hello | ProtocolProbe::InputClosed => "read -r line; exit 74",
            ProtocolProbe::InputClosedConnecting => "read -r line; read -r line; exit 74",
            _ => REJECT_LINE,
        };
        assert_eq!(probe_after_hello(kind, script).await, None, "{kind:?}");
    }
}

#[tokio::test]
async fn a_wrong_exit_code_a_missing_error_message_or_a_bye_fails() {
    let sends_bye = r#"read -r line; echo '{"type":"bye","reason":"stopped"}'; exit 64"#;
    for (kind, script, expected) in [
        (ProtocolProbe::UnknownField, "read -r line; exit 0", "code 0, expected 64"),
        (ProtocolProbe::UnknownOption, "read -r line; exit 64", "does not mention `xylophone`"),
        (ProtocolProbe::UnknownPattern, sends_bye, "clean shutdown"),
    ] {
        let violation = probe_after_hello(kind, script).await.expect("a violation");
        assert!(violation.contains(expected), "{violation}");
    }
}

#[tokio::test]
async fn a_worker_that_accepts_anything_fails_every_probe_but_hello() {
    for kind in ProtocolProbe::ALL.into_iter().filter(|kind| *kind != ProtocolProbe::Hello) {
        let violation = probe_after_hello(kind, "read -r line; exit 0").await;
        assert!(violation.is_some_and(|text| text.contains("code 0, expected")), "{kind:?}");
    }
}

#[tokio::test]
async fn a_worker_that_does_not_exit_fails_and_is_killed() {
    let violation = probe_after_hello(ProtocolProbe::InputClosed, "exec sleep 600").await;
    let violation = violation.expect("a violation");
    assert!(violation.contains("still running after"), "{violation}");
}

#[tokio::test]
async fn a_missing_or_mismatched_hello_is_explained() {
    for (from, to, expected) in [
        ("\"protocol\":1", "\"protocol\":2", "version 2"),
        ("\"shell\"", "\"fish\"", "reports language `fish`"),
        ("\"version\":\"1\"", "\"version\":\"2\"", "none 2, but the manifest declares none 1"),
        ("[\"manual_commit\"]", "[]", "[] on kafka, but the manifest declares [manual_commit]"),
        ("\"kafka\":{", "\"pulsar\":{", "reports no client for kafka"),
    ] {
        let script = format!("echo '{}'", HELLO.replace(from, to));
        let violation = probe_script(ProtocolProbe::Hello, &script).await.expect("a violation");
        assert!(violation.contains(expected), "{violation}");
    }
    for (script, expected) in [
        (r#"echo '{"type":"ready"}'"#, "not `hello`"),
        ("echo no toolchain >&2; exit 3", "code 3 before `hello`"),
        ("echo no toolchain >&2; exit 3", "no toolchain"),
        ("echo Welcome", "stderr"),
    ] {
        let violation = probe_script(ProtocolProbe::Hello, script).await.expect("a violation");
        assert!(violation.contains(expected), "{violation}");
    }
}
