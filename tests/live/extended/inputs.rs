//! Runs services with several input topics, set-up messages, Avro, Protobuf and migrations.

use std::net::TcpListener;
use std::process::{Child, Command};

use serde_json::json;

use crate::try_and_chaos::{expect_cell, run_and_verify};

const DIRECTORY: &str = "fixtures/services/inputs";

struct Registry(Child);

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The runner waits for the registry to listen.
fn start_registry(address: &str) -> Registry {
    let binary = concat!(env!("CARGO_TARGET_TMPDIR"), "/registry");
    let build =
        Command::new("go").args(["-C", "fixtures/registry", "build", "-o", binary]).status();
    assert!(build.expect("Go is installed").success());
    Registry(Command::new(binary).arg(address).spawn().expect("the registry starts"))
}

#[test]
#[ignore = "needs a container engine"]
fn a_bug_in_the_handler_of_a_second_topic_is_found() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    drop(listener);
    let _registry = start_registry(&address);
    let service = format!(
        "--topic {{topic}},{{topic}}-refunds,{{topic}}-customers --schema {DIRECTORY}/schema.sql \
         --setup {DIRECTORY}/setup.jsonl --samples {DIRECTORY}/samples.jsonl \
         --message-schema {{topic}}={DIRECTORY}/payment.avsc \
         --message-schema {{topic}}-refunds={DIRECTORY}/payment.avsc \
         --settle 1 --only published-twice -- python3 {DIRECTORY}/consumer.py"
    );
    let kafka = format!("kafka --registry http://{address} --env REGISTRY={{registry}}");
    for broker in [kafka.as_str(), "pulsar"] {
        let cells = run_and_verify(&format!("try --broker {broker} {service}"), 1);
        expect_cell(&cells, "try/published-twice", "pass", &[]);
        let refund = expect_cell(&cells, "try/published-twice-topic-2", "fail", &[]);
        assert_eq!(refund["marks"]["doubled"], json!(["e-0006"]));
    }
}

/// The duplicated row shows that each input took effect: its amount was decoded from Protobuf, its
/// currency is from the seed file, and its table is from `--migrate`.
#[test]
#[ignore = "needs a container engine"]
fn a_protobuf_payment_reaches_a_seeded_and_migrated_database() {
    let directory = "fixtures/services/protobuf";
    let message = r#"{"id":"{event}","cents":{amount}}"#;
    let line = format!(
        "try --broker kafka --only killed-before-commit,published-twice --settle 1 \
         --schema {directory}/db --migrate {directory}/migrate.py --message {message} \
         --message-schema {directory}/payment.proto -- python3 {directory}/consumer.py"
    );
    let cells = run_and_verify(&line, 1);
    expect_cell(&cells, "try/killed-before-commit", "pass", &["interaction"]);
    let cell = expect_cell(&cells, "try/published-twice", "fail", &[]);
    // A label with a random digest stands for the text of seed data.
    let row_start = "payments has 2 rows with {cents=201, currency=<table currencies: code #";
    for part in [row_start, ">, id=e-0007}"] {
        assert!(cell["reason"].to_string().contains(part), "{cell:#}");
    }
}
