//! Rewrites a suite in forms that must not change its meaning.

use std::path::Path;

use ackproof::internals::{EffectiveScenario, validate};
use ackproof::load;

use crate::chance::Rng;

pub const SAMPLES: [&str; 5] = [
    "fixtures/suites/short/sigkill.yaml",
    "fixtures/suites/short/faults.yaml",
    "fixtures/suites/valid/smallest.yaml",
    "fixtures/suites/valid/script.yaml",
    "fixtures/suites/valid/script-faults.yaml",
];

const SPELLINGS: &[(&str, &[&str])] = &[
    ("kind: suite", &["kind: Suite", "kind: 'SUITE'"]),
    ("kafka", &["Kafka", "KAFKA", "\"kafka\""]),
    ("before_ack", &["Before_Ack", "before-ack", "beforeAck"]),
    ("- kill:", &["- Kill:", "- # crash\n        kill:"]),
    ("lasts: 2s", &["lasts: 2000 ms", "lasts: 2 Seconds", "lasts: PT2S", "lasts: 1s1000ms"]),
    ("deadline_s: 60", &["deadline_s: 60s", "deadline_s: 1 min"]),
    ("do: nack_id", &["do: Nack-Id", "Do: nackId"]),
    ("1500", &["1_500"]),
    ("\n    brokers:", &["\n    hazard: No\n    brokers:", "\n\n# café\n    brokers:"]),
];

pub fn rewrite(mut text: String, rng: &mut Rng) -> Vec<u8> {
    for (original, alternatives) in SPELLINGS {
        let alternative = *rng.choose(alternatives);
        text = text.replacen(*original, alternative, rng.below(4));
    }
    let start = *rng.choose(&["", "---\n", "%YAML 1.2\n---\n", "\u{feff}", "---\n--- # a\n"]);
    let end = *rng.choose(&["", "...\n", "---\n", "...\n# end"]);
    let newline = *rng.choose(&["\n", "\r\n"]);
    let text = format!("{start}{text}{end}").replace('\n', newline);
    let with_bom = format!("\u{feff}{}", text.trim_start_matches('\u{feff}'));
    match rng.below(6) {
        0 => with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        1 => with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into_bytes(),
    }
}

/// The problems and scenarios of a file, without source positions for the scenarios.
pub fn describe_suite(path: &Path) -> String {
    let loaded = load(&[path]);
    let scenarios = loaded.scenarios().map(|(.., scenario)| {
        let controls: Vec<_> = scenario.controls.iter().map(|control| &control.value).collect();
        let setup = EffectiveScenario::from_scenario(scenario);
        (setup, controls, &scenario.brokers, &scenario.workload, &scenario.limits, scenario.hazard)
    });
    format!("{:?}", (validate(&loaded), scenarios.collect::<Vec<_>>()))
}
