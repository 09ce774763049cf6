//! The types and signatures that 0.2.0 added to `suite`.

use std::collections::BTreeMap;
use std::vec::IntoIter;

use ackproof::checks::CheckSpec;
use ackproof::names::{BrokerKind, EventSet, Role};
use ackproof::spec::duration::DurationSpec;
use ackproof::suite;
use ackproof::suite::change::ControlSpec;
use ackproof::suite::client_libraries::{ClientLibraries, ClientLibrary};
use ackproof::suite::control_spec::ControlOverrides;
use ackproof::suite::effective_scenario::EffectiveScenario;
use ackproof::suite::handler::{EventSelector, HandlerAction, HandlerRule};
use ackproof::suite::keywords::{Keyword, KeywordIndex, SchemaPath};
use ackproof::suite::manifest::{ClientManifest, MissingCapability, WorkerManifest};
use ackproof::suite::model::{Scenario, Topology, WorkerSpec, Workload, WorkloadSubset};
use ackproof::suite::options::{AllowedValues, ClientOptions};
use ackproof::suite::pins::Globs;
use ackproof::suite::problem::ProblemDetails;
use ackproof::suite::program::{ComposeSpec, ProgramSpec};
use ackproof::suite::rule::Rule;
use ackproof::suite::schema::FileKind;
use ackproof::suite::source::{SourceFile, YamlPath, YamlStep};
use ackproof::suite::version_range::{RangeCoverage, VersionRange};
use ackproof::suite::{LoadedFiles, Problem};
use globset::GlobMatcher;
use jiff::civil::Date;
use serde_json::Value;

open_structs! {
    ClientManifest { vary: Option<_> };
    Workload { script: Option<_> };
    ProgramSpec {
        samples_file: Option<String>, message_schemas: Vec<String>, registry: Option<String>,
        compose: Option<ComposeSpec>, probes: BTreeMap<String, Vec<String>>, reset: Vec<String>,
        http: Vec<_>, backlog: bool, written_inputs: Option<String>
    };
}

constants! {
    suite::descriptions::CAPABILITIES: &[(&str, &str)];
    suite::descriptions::CLAUSES: &[(&str, &str)];
    suite::descriptions::PATTERNS: &[(&str, &str)];
    suite::handler::CRASH_EXIT_CODE: i32;
    suite::handler::FATAL_EXIT_CODE: i32;
    suite::handler::MAX_WORKLOAD_EVENTS: u32;
    suite::keywords::KEYS: &str;
    suite::options::WORKER_OPTIONS: &[(&str, &str, &[Role])];
    suite::program::EVENT_ID_PLACEHOLDERS: [&str; 3];
    suite::version_range::RANGE_HELP: &str;
    suite::vocabulary::OPTIONAL_PATTERNS: &[(&str, Role)];
    suite::vocabulary::PATTERN_WITHOUT_DATABASE: &str;
    suite::vocabulary::RECORD_LOCK_SETTING: (&str, u64);
}

functions! {
    Problem::in_file(Rule, &str, ProblemDetails) -> Problem;
    Problem::in_request(Rule, ProblemDetails) -> Problem;
    ControlSpec::applies_to(&ControlSpec, BrokerKind) -> bool;
    ClientLibraries::add_manifest(&mut ClientLibraries, &WorkerManifest);
    ClientLibrary::declared_options(&ClientLibrary) -> Option<Vec<&ClientOptions>>;
    EffectiveScenario::from_scenario(&Scenario) -> EffectiveScenario;
    EffectiveScenario::with_client_options(
        EffectiveScenario, BrokerKind, fn(Role) -> &'static String
    ) -> EffectiveScenario;
    EffectiveScenario::with_overrides(EffectiveScenario, &ControlOverrides) -> EffectiveScenario;
    EffectiveScenario::with_checks(EffectiveScenario, &[CheckSpec]) -> EffectiveScenario;
    EventSelector::from_event_set(EventSet) -> Option<EventSelector>;
    EventSelector::matches_any_event(&EventSelector, &Workload) -> bool;
    EventSelector::matches(&EventSelector, u32, &Workload) -> bool;
    HandlerAction::duration(HandlerAction) -> Option<DurationSpec>;
    HandlerAction::required_capability(HandlerAction, BrokerKind) -> Option<&'static str>;
    HandlerAction::with_absolute_duration(HandlerAction, Option<u64>) -> HandlerAction;
    KeywordIndex::values_of(&KeywordIndex, &Keyword) -> Vec<&Keyword>;
    KeywordIndex::lookup(&KeywordIndex, &str) -> Vec<&Keyword>;
    KeywordIndex::similar(&KeywordIndex, &str) -> Vec<&str>;
    SchemaPath::matches(&SchemaPath, &[YamlStep]) -> bool;
    WorkerManifest::supports_role(&WorkerManifest, Role) -> bool;
    WorkerManifest::missing_pattern(
        &WorkerManifest, IntoIter<&String>
    ) -> Option<MissingCapability>;
    Topology::creates_dlq_topic(&Topology) -> bool;
    Topology::uses_share_group(&Topology, &WorkerSpec) -> bool;
    Topology::has_transaction_coordinator(&Topology) -> bool;
    WorkerSpec::uses_retry_topic(&WorkerSpec) -> bool;
    WorkloadSubset::first_publishes(&WorkloadSubset) -> Option<EventSelector>;
    AllowedValues::describe(&AllowedValues) -> String;
    AllowedValues::allows(&AllowedValues, &str) -> bool;
    ClientOptions::allowed_values(&ClientOptions, BrokerKind, Role, &str) -> Option<&AllowedValues>;
    Globs::new(Vec<&str>) -> Globs;
    Globs::is_match(&Globs, &str) -> bool;
    Rule::is_contract_rule(Rule) -> bool;
    Rule::concerns_single_entry(Rule) -> bool;
    Rule::is_unknown_reference(Rule) -> bool;
    Rule::is_command_line_rule(Rule) -> bool;
    SourceFile::expanded_text(&SourceFile) -> &str;
    YamlPath::key_itself(&YamlPath, &str) -> YamlPath;
    VersionRange::contains(&VersionRange, &str) -> Option<bool>;
    VersionRange::coverage_of(&VersionRange, &str) -> RangeCoverage;
    suite::handler::first_rule_per_event(Vec<&HandlerRule>, &Workload) -> Vec<Option<&HandlerRule>>;
    suite::keywords::file_keywords() -> &'static KeywordIndex;
    suite::model::enables_transaction_coordinator(&BTreeMap<String, String>) -> bool;
    suite::options::find_worker_option(&str) -> Option<(AllowedValues, &'static [Role])>;
    suite::outbox::outbox_owner(&str, &WorkerSpec, IntoIter<&str>) -> Option<&str>;
    suite::pins::compile_glob(&str) -> Result<GlobMatcher, String>;
    suite::problem::closest_match(&str, Vec<&str>) -> Option<&str>;
    suite::problem::fail_on_errors(Vec<Problem>) -> Result<Vec<Problem>, Vec<Problem>>;
    suite::problem::is_typo(&str, Vec<&str>) -> bool;
    suite::program::fill_placeholders(&str, &[(&str, &str)]) -> String;
    suite::schema::expanded_schema(FileKind) -> Value;
    suite::unsupported::first_unsupported_feature(
        &Scenario, Option<Role>
    ) -> Option<MissingCapability>;
    suite::unsupported::no_client_upgrade_path(&str) -> MissingCapability;
    suite::validate_expiry_dates(&LoadedFiles, Date) -> Vec<Problem>;
    suite::vocabulary::capability_applies_to(&str, BrokerKind) -> bool;
    suite::vocabulary::event_set_of_check(&CheckSpec) -> Option<EventSet>;
    suite::vocabulary::is_image_reference(&str) -> bool;
    suite::vocabulary::is_safe_name(&str) -> bool;
    suite::workload_subset::includes_first_publish(Option<&WorkloadSubset>, u32, &Workload) -> bool;
    suite::workload_subset::includes_repeat_publishes(Option<&WorkloadSubset>) -> bool;
}

iterators! {
    suite::handler::rules_matching_event(&[HandlerRule], u32, &Workload) -> &HandlerRule;
}
