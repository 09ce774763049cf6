//! Runs `chaos --vary --against` on a real regression: in confluent-kafka 2.3.0, `resume` fetches
//! from a stale offset (librdkafka pull request 4636).

use std::fs;

use crate::binary::run;
use crate::try_and_chaos::run_line;

const SEARCH: &str =
    "chaos --vary --workers python --pin confluent-kafka=2.3.0 --against confluent-kafka=2.4.0";
const MAX_SEEDS: usize = 16;

/// The seeds that resume a consumer after it has received, without a fault that could excuse a
/// redelivery. Their numbers change with the generator.
fn seeds_that_resume() -> Vec<String> {
    let mut seeds = Vec::new();
    for range in ["1..100", "101..200", "201..300", "301..400"] {
        let output = run_line(&format!("{SEARCH} --seed {range} --print"), &[]);
        for scenario in output.expect_exit_code(0).stdout.split("id: seed-").skip(1) {
            let (_, later_steps) = scenario.split_once("do: receive").unwrap_or_default();
            let unwanted = ["do: heal", "do: disconnect", "nodes: 3"];
            let is_plain = !unwanted.iter().any(|text| scenario.contains(text));
            if is_plain && later_steps.contains("do: resume") {
                seeds.push(scenario.chars().take_while(char::is_ascii_digit).collect());
            }
        }
    }
    assert!(!seeds.is_empty(), "no seed resumes a consumer");
    seeds.truncate(MAX_SEEDS);
    seeds
}

#[test]
#[ignore = "needs a container engine"]
fn a_regression_is_new_against_the_fixed_version() {
    let seeds = seeds_that_resume().join(",");
    let line = format!("{SEARCH} --seed {seeds} --budget 5m --fail-fast --no-shrink");
    let output = run_line(&line, &[]);
    output.expect_exit_code(1).expect_well_formed_junit();
    assert!(output.stdout.contains("NEW no_needless_redelivery"), "{}", output.stdout);
    assert!(output.read_file("coverage.tsv").contains("calls\tresume\t"));

    let word_after = |label: &str| {
        let (_, rest) = output.stdout.split_once(label).expect(label);
        rest.split_whitespace().next().expect(label)
    };
    let suite = fs::read_to_string(word_after("run it with: ackproof run ")).expect("a suite");
    assert!(suite.contains("do: resume"), "{suite}");
    run(&["verify", word_after("evidence: ")]).expect_exit_code(0);
}
