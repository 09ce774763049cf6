//! Runs services with habits at start-up and shutdown that an earlier release accepted.

use std::fs;

use crate::engine::docker;
use crate::try_and_chaos::{run_line, verified_cells};

const FIXTURE: &str = "fixtures/services/python";

fn try_line(scenario: &str, rest: &str) -> String {
    let message = r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#;
    let inputs = format!("--schema {FIXTURE}/schema.sql --message {message}");
    format!("try --broker kafka --settle 1 --only {scenario} {inputs} {rest}")
}

/// It needs the images of `ci/images/compose-example`.
#[test]
#[ignore = "needs a container engine"]
fn an_image_is_stopped_with_its_real_time_signal() {
    let image = "ackproof/stop-signal:test";
    let context = tempfile::tempdir().expect("a temporary directory");
    fs::copy(format!("{FIXTURE}/consumer.py"), context.path().join("consumer.py")).expect("copied");
    let dockerfile = r#"FROM ackproof/example-python
        COPY consumer.py /
        STOPSIGNAL SIGRTMIN+3
        CMD ["sh", "-c", "trap 'exit 42' 37; python /consumer.py inbox & wait"]"#;
    fs::write(context.path().join("Dockerfile"), dockerfile).expect("written");
    docker(&["build", "--tag", image, context.path().to_str().expect("UTF-8")]);
    let output = run_line(&try_line("sigterm", &format!("--image {image}")), &[]);
    docker(&["image", "rm", image]);
    let faults = verified_cells(&output, 0)[0]["faults"].to_string();
    assert!(faults.contains("received signal 37") && faults.contains("code 42"), "{faults}");
}

/// The migration and the first command of the service refuse it, and the consumer requires TLS.
#[test]
#[ignore = "needs a container engine"]
fn only_the_programs_that_refuse_the_certificate_lose_tls() {
    let client = format!("{FIXTURE}/tls_client.py");
    let command = format!("{client} python3 {FIXTURE}/consumer.py inbox");
    let options = format!("--env PGSSLMODE=require --migrate {client} -- {command}");
    let output = run_line(&try_line("published-twice", &options), &[]);
    verified_cells(&output, 0);
    assert_eq!(output.stderr.matches("refused TLS").count(), 2, "{}", output.stderr);
}

#[test]
#[ignore = "needs a container engine"]
fn the_jvm_options_are_dropped_and_blamed_only_if_that_helps() {
    let script = format!("{FIXTURE}/check-java");
    let working = format!("--migrate {script} -- {script} python3 {FIXTURE}/consumer.py inbox");
    for (options, exit_code, warnings) in [(working, 0, 2), (format!("-- {script} false"), 3, 0)] {
        let output = run_line(&try_line("published-twice", &options), &[("JAVA_TOOL_OPTIONS", "")]);
        output.expect_exit_code(exit_code);
        let printed = output.stderr.matches("started only without").count();
        assert_eq!(printed, warnings, "{}", output.stderr);
    }
}
