//! Rewrites a suite in forms that must not change its meaning.

use std::path::Path;

use ackproof::suite::control::Story;
use ackproof::suite::{load, validate};

use crate::chance::Chance;

pub const SAMPLES: [&str; 3] = [
    "fixtures/suites/short/sigkill.yaml",
    "fixtures/suites/short/faults.yaml",
    "fixtures/suites/valid/smallest.yaml",
];

const SPELLINGS: &[(&str, &[&str])] = &[
    ("kind: suite", &["kind: Suite", "kind: 'SUITE'"]),
    ("kafka", &["Kafka", "KAFKA", "\"kafka\""]),
    ("before_ack", &["Before_Ack", "before-ack", "beforeAck"]),
    ("- kill:", &["- Kill:", "- # crash\n        kill:"]),
    ("lasts: 2s", &["lasts: 2000 ms", "lasts: 2 Seconds", "lasts: PT2S", "lasts: 1s1000ms"]),
    ("deadline_s: 60", &["deadline_s: 60s", "deadline_s: 1 min"]),
    ("1500", &["1_500"]),
    ("\n    brokers:", &["\n    hazard: No\n    brokers:", "\n\n# café\n    brokers:"]),
];

pub fn rewritten(mut text: String, chance: &mut Chance) -> Vec<u8> {
    for (plain, others) in SPELLINGS {
        let other = *chance.one_of(others);
        text = text.replacen(*plain, other, chance.below(4));
    }
    let start = *chance.one_of(&["", "---\n", "%YAML 1.2\n---\n", "\u{feff}", "---\n--- # a\n"]);
    let end = *chance.one_of(&["", "...\n", "---\n", "...\n# end"]);
    let newline = *chance.one_of(&["\n", "\r\n"]);
    let text = format!("{start}{text}{end}").replace('\n', newline);
    match chance.below(6) {
        0 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        1 => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into_bytes(),
    }
}

/// The problems and scenarios of a file, without source positions for the scenarios.
pub fn meaning(path: &Path) -> String {
    let loaded = load(&[path]);
    let scenarios = loaded.scenarios().map(|(.., own)| {
        let controls: Vec<_> = own.controls.iter().map(|control| &control.value).collect();
        (Story::of(own), controls, &own.brokers, &own.workload, &own.limits, own.hazard)
    });
    format!("{:?}", (validate(&loaded), scenarios.collect::<Vec<_>>()))
}
