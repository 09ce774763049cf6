//! The released spelling of each kind of id, in both directions.

use super::*;

const REFERENCE: &str = "reference-1a@kafka-4.3.1+rdkafka";

#[test]
fn every_suffix_keeps_its_spelling() {
    for (suffix, text) in [
        (Suffix::Control("without-7"), "~without-7"),
        (Suffix::Repetition(12), "#12"),
        (Suffix::Run(2), "+run-2"),
        (Suffix::SecondRun, "+again"),
        (Suffix::SerialRun(3), "+serial-3"),
        (Suffix::Burst(1), "+burst"),
        (Suffix::Burst(3), "+burst-3"),
        (Suffix::Witness("0f3a"), "+witness-0f3a"),
        (Suffix::Unsent("1-7"), "+unsent-1-7"),
        (Suffix::DiscoveryRound(2), "+names-2"),
        (Suffix::Discovery, "+discovery"),
        (Suffix::Recording, "+recording"),
    ] {
        let id = format!("{REFERENCE}+again{text}");
        let parsed = UnitId::parse(&id);
        assert_eq!(parsed.suffixes, [Suffix::SecondRun, suffix]);
        assert_eq!(parsed.to_string(), id);
    }
    assert_eq!(Suffix::Repetition(1).after(REFERENCE), REFERENCE);
}

#[test]
fn unknown_text_survives_a_round_trip() {
    for id in ["", "a~b", "a@k+", "a@k#1", "a@k+burst-mq", "a@k+run-02", "ä@ö+ü@x", "a@k+3-nodes"]
    {
        assert!(UnitId::parse(id).suffixes.is_empty(), "{id}");
        assert_eq!(UnitId::parse(id).to_string(), id);
        assert_eq!(CellId::parse(id).to_string(), id);
    }
}

#[test]
fn a_trial_and_an_attempt_are_families_of_their_own() {
    let old = UnitId::parse("try.a@k+burst").in_trial(Trial::OldAgain);
    assert_eq!(UnitId::parse(&old).first_attempt(), None);
    let second = UnitId::parse(&old).second_attempt();
    assert_eq!(second, "try.a.old-again.repeat@k+burst");
    assert_eq!(UnitId::parse(&second).first_attempt(), Some(old));
    assert_eq!(UnitId::parse("").in_trial(Trial::Old), "");
}

#[test]
fn a_derived_unit_belongs_to_one_family_and_target() {
    let reference = UnitId::parse("reference-1a@k");
    assert_eq!(reference.reference_kind(), Some(ReferenceKind::PairAndBurst));
    assert_eq!(UnitId::parse("reference-data.a@k+recording").reference_kind(), None);
    for (id, expected) in [
        ("reference-1a@k+burst", true),
        ("reference-1a@k+burst-4", true),
        ("reference-1a@k+again", true),
        ("reference-1a@p+burst", false),
        ("reference-1a.old@k+burst", false),
    ] {
        assert_eq!(UnitId::parse(id).extends(&reference), expected, "{id}");
    }
}

#[test]
fn a_cell_id_has_its_producer_control_and_repetition() {
    let text = "a/b@kafka-4+kafkajs-2.2.4+by-franz-go-1.22.4~no-inbox#12";
    let id = CellId::parse(text);
    assert_eq!(id.to_string(), text);
    assert_eq!(id.producer(), Some("franz-go"));
    assert_eq!((id.control(), id.repetition()), (Some("no-inbox"), 12));
    let plain = CellId::parse("a/b@kafka-4#2").first_repetition();
    assert_eq!(plain.to_string(), "a/b@kafka-4");
    assert_eq!((plain.producer(), plain.control(), plain.repetition()), (None, None, 1));
}

#[test]
fn a_scenario_id_has_its_trial_or_seed() {
    for (trial, text) in Trial::ALL.into_iter().zip(["try/a", "again/a", "old/a", "old-again/a"]) {
        assert_eq!(trial.scenario_id("a"), text);
        assert_eq!(ScenarioId::parse(text).trial(), Some(trial));
    }
    assert_eq!(ScenarioId::parse("inbox/a").trial(), None);
    assert_eq!(ScenarioId::parse("chaos/seed-7").chaos_seed(), Some(7));
    assert_eq!(ScenarioId::parse("inbox/seed-7").chaos_seed(), None);
}
