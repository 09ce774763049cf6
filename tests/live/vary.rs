//! Runs `chaos --vary --against` on a real regression: in confluent-kafka 2.3.0, `resume` fetches
//! from a stale offset (librdkafka pull request 4636).

use super::try_and_chaos::run_line;

/// This seed resumes a partition after it has received from it. If the generator changes, take a
/// failing seed from `--seed 1..40`.
const SEED: u32 = 30;

#[test]
#[ignore = "needs a container engine"]
fn a_regression_is_new_against_the_fixed_version() {
    let versions = "--pin confluent-kafka=2.3.0 --against confluent-kafka=2.4.0";
    let line = format!("chaos --vary --workers python --seed {SEED} {versions} --no-shrink");
    let output = run_line(&line, &[]);
    output.expect_exit_code(1).expect_well_formed_junit();
    for expected in ["NEW no_needless_redelivery", "the consumer went back to offset"] {
        assert!(output.stdout.contains(expected), "{}", output.stdout);
    }
    let saved_suite = output.read_file(&format!("no_needless_redelivery-seed-{SEED}.yaml"));
    assert!(saved_suite.contains("do: resume"), "{saved_suite}");
}
