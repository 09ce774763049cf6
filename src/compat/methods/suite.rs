//! Released names of the methods in `suite`.

use crate::checks::CheckSpec;
use crate::names::{BrokerKind, EventSet, Role};
use crate::spec::duration::DurationSpec;
use crate::suite::Problem;
use crate::suite::client_libraries::{ClientLibraries, ClientLibrary};
use crate::suite::control_spec::{ControlOverrides, ControlSpec};
use crate::suite::effective_scenario::EffectiveScenario;
use crate::suite::handler::{EventSelector, HandlerAction};
use crate::suite::keywords::{Keyword, KeywordIndex, SchemaPath};
use crate::suite::manifest::{MissingCapability, WorkerManifest};
use crate::suite::model::{Scenario, Topology, WorkerSpec, Workload, WorkloadSubset};
use crate::suite::options::{AllowedValues, ClientOptions};
use crate::suite::pins::Globs;
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::suite::source::{SourceFile, YamlPath, YamlStep};
use crate::suite::version_range::{RangeCoverage, VersionRange};

impl ClientLibraries {
    pub fn learn(&mut self, manifest: &WorkerManifest) {
        self.add_manifest(manifest);
    }
}

impl ClientLibrary {
    pub fn told(&self) -> Option<Vec<&ClientOptions>> {
        self.declared_options()
    }
}

impl ControlSpec {
    pub fn concerns(&self, broker: BrokerKind) -> bool {
        self.applies_to(broker)
    }
}

impl EffectiveScenario {
    pub fn of(scenario: &Scenario) -> Self {
        Self::from_scenario(scenario)
    }

    pub fn of_clients<'a>(
        self,
        broker: BrokerKind,
        library_of: impl Fn(Role) -> &'a String,
    ) -> Self {
        self.with_client_options(broker, library_of)
    }

    pub fn with(self, overrides: &ControlOverrides) -> Self {
        self.with_overrides(overrides)
    }

    pub fn expecting(self, checks: &[CheckSpec]) -> Self {
        self.with_checks(checks)
    }
}

impl EventSelector {
    pub fn of(set: EventSet) -> Option<Self> {
        Self::from_event_set(set)
    }

    pub fn takes_any(&self, workload: &Workload) -> bool {
        self.matches_any_event(workload)
    }

    pub fn takes(&self, ordinal: u32, workload: &Workload) -> bool {
        self.matches(ordinal, workload)
    }
}

impl HandlerAction {
    pub fn time(self) -> Option<DurationSpec> {
        self.duration()
    }

    pub fn needs(self, broker: BrokerKind) -> Option<&'static str> {
        self.required_capability(broker)
    }

    pub fn resolved(self, ack_timeout_ms: Option<u64>) -> Self {
        self.with_absolute_duration(ack_timeout_ms)
    }
}

impl WorkerManifest {
    pub fn plays(&self, role: Role) -> bool {
        self.supports_role(role)
    }

    pub fn lacks<'a>(
        &self,
        patterns: impl Iterator<Item = &'a String>,
    ) -> Option<MissingCapability> {
        self.missing_pattern(patterns)
    }
}

impl Topology {
    pub fn creates_dead_letters(&self) -> bool {
        self.creates_dlq_topic()
    }

    pub fn is_shared_out(&self, worker: &WorkerSpec) -> bool {
        self.uses_share_group(worker)
    }

    pub fn coordinates_transactions(&self) -> bool {
        self.has_transaction_coordinator()
    }
}

impl WorkerSpec {
    pub fn puts_off(&self) -> bool {
        self.uses_retry_topic()
    }
}

impl AllowedValues {
    pub fn in_words(&self) -> String {
        self.describe()
    }

    pub fn admit(&self, value: &str) -> bool {
        self.allows(value)
    }
}

impl ClientOptions {
    pub fn of(&self, broker: BrokerKind, role: Role, name: &str) -> Option<&AllowedValues> {
        self.allowed_values(broker, role, name)
    }
}

impl Globs {
    pub fn of<'a>(patterns: impl IntoIterator<Item = &'a str>) -> Self {
        Self::new(patterns)
    }

    pub fn take(&self, id: &str) -> bool {
        self.is_match(id)
    }
}

impl VersionRange {
    pub fn admits(&self, version: &str) -> Option<bool> {
        self.contains(version)
    }

    pub fn covers(&self, pin: &str) -> RangeCoverage {
        self.coverage_of(pin)
    }
}

impl WorkloadSubset {
    pub fn firsts(&self) -> Option<EventSelector> {
        self.first_publishes()
    }
}

impl Problem {
    pub fn of_file(rule: Rule, file: &str, details: ProblemDetails) -> Self {
        Self::in_file(rule, file, details)
    }

    pub fn of_request(rule: Rule, details: ProblemDetails) -> Self {
        Self::in_request(rule, details)
    }
}

impl SourceFile {
    pub fn filled(&self) -> &str {
        self.expanded_text()
    }
}

impl YamlPath {
    pub fn name(&self, key: &str) -> Self {
        self.key_itself(key)
    }
}

impl KeywordIndex {
    pub fn behind(&self, key: &Keyword) -> Vec<&Keyword> {
        self.values_of(key)
    }

    pub fn meanings(&self, word: &str) -> Vec<&Keyword> {
        self.lookup(word)
    }

    pub fn near(&self, word: &str) -> Vec<&str> {
        self.similar(word)
    }
}

impl SchemaPath {
    pub fn is(&self, path: &[YamlStep]) -> bool {
        self.matches(path)
    }
}

impl Rule {
    pub fn is_of_contract(self) -> bool {
        self.is_contract_rule()
    }

    pub fn is_of_one_entry(self) -> bool {
        self.concerns_single_entry()
    }

    pub fn is_of_a_name(self) -> bool {
        self.is_unknown_reference()
    }

    pub fn is_of_request(self) -> bool {
        self.is_command_line_rule()
    }
}
