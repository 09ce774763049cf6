//! Tests that every check has the name of its YAML key.

use super::*;

#[test]
fn list_of_checks_matches_the_accepted_yaml_keys() {
    let error = serde_json::from_str::<CheckSpec>("\"?\"").expect_err("no check").to_string();
    let accepted: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
    assert_eq!(accepted, CHECKS);
}

#[test]
fn every_check_is_named_after_its_yaml_key() {
    let specs = r#"[
        {"effects": {"of": "all", "count": {"exactly": 1}}},
        {"deliveries": {"of": "all", "count": {"at_most": 1}}},
        {"drained": {}},
        {"conserved": {}},
        {"dead_letters": {"of": "poison", "copies": {"exactly": 1}, "fidelity": "id"}},
        {"unretained": {"of": "poison"}},
        {"lost": {"of": "poison"}},
        {"overlap": {"of": "struck"}},
        {"not_advanced": {"of": "poison", "during": "f"}},
        {"redrive_known": {"of": "poison"}},
        {"within_limit": {"of": "struck"}},
        {"messages": {"of": "all", "topic": "source", "count": {"exactly": 1}}},
        {"confirmed": {"of": "all", "count": {"exactly": 1}}},
        {"acknowledged": {"of": "all", "count": {"exactly": 1}}},
        {"answers": {"of": "all"}},
        {"balance": {"never_below": 0}},
        {"numbers": {"effects": {"exactly": 1}}},
        {"agrees": {}},
        {"reconciled": {"of": "all"}},
        {"redelivery_counts": {"of": "poison", "sequence": [0, 1]}},
        {"gaps": {"of": "poison", "between": "all", "at_least_ms": 1}},
        {"not_redelivered": {"of": "all", "since": "visible"}},
        {"order": {"by": "effect"}},
        {"announced": {"of": "all"}},
        {"outbox_status": {"of": "all", "passes": ["pending", "published"]}},
        {"envelope": {"of": "all", "carries": {"ce_id": "original_id"}}},
        {"issued": {"stock": 5}},
        {"charges": {"of": "all", "count": {"exactly": 1}}},
        {"sums": {}},
        {"statements": {"count": {"at_most": 9}}},
        {"progress": {"of": "all", "during": "f"}},
        {"lookups": {}},
        {"takes_over": {}},
        {"survives": {"during": "f"}},
        {"gives_up": {"worker": "w", "of": "all"}},
        {"state": {}},
        {"reads": {}},
        {"offsets": {}},
        {"recovery": {"within": "1 s"}},
        {"exercised": {"feature": "batching", "of": "all"}},
        {"load": {"rate": 10}}
    ]"#;
    let specs: Vec<CheckSpec> = serde_json::from_str(specs).expect("specs");
    let names: Vec<_> = specs.iter().map(CheckSpec::name).collect();
    assert_eq!(names, CHECKS);
    for spec in &specs {
        let json = serde_json::to_value(spec).expect("JSON");
        assert!(json.get(spec.name()).is_some(), "{} is not its YAML name", spec.name());
    }
    for rule in AlwaysOn::ALL {
        assert_eq!(rule.name(), crate::names::serialized_name(&rule));
    }
    assert_eq!(check_names().len(), CHECKS.len() + AlwaysOn::ALL.len());
}
