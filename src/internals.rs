//! The items that the binary, the integration tests, the fuzzers and the benchmarks import.
//!
//! They are no part of the library's interface. The compiler cannot tell whether an item in this
//! list is used, so remove each one together with its last import.

pub use crate::checks::events::drained::DrainedSpec;
pub use crate::checks::events::effects::EffectsSpec;
pub use crate::checks::queries::audited_changes;
pub use crate::checks::spec::admin::{AdminAction, AdminSpec};
pub use crate::checks::spec::barrier::BarrierSpec;
pub use crate::checks::spec::cut::{Bandwidth, CutSpec, CutTrigger, NetworkFault, ServerRole};
pub use crate::checks::spec::duration::DurationSpec;
pub use crate::checks::spec::frame::{
    AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec, FrameTrigger,
};
pub use crate::checks::spec::freeze::FreezeSpec;
pub use crate::checks::spec::kill::{AfterKill, KillSpec};
pub use crate::checks::spec::restart::{RestartSpec, RestartTarget, ShutdownMode, Takedown};
pub use crate::checks::spec::stall::{StallEnd, StallSpec};
pub use crate::checks::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome, UpgradeSide};
pub use crate::checks::spec::withhold::{WithheldResource, WithholdSpec};
pub use crate::checks::spec::{EventRef, FailpointTrigger, FaultSpec};
pub use crate::checks::{
    AlwaysOn, Bound, CHECKS, CheckSpec, Finding, FindingResult, Pin, PinSubject, Scope, check_names,
};
pub use crate::evidence::History;
pub use crate::evidence::cursor::{Cursor, EntryId, SharePartitionState};
pub use crate::evidence::event::{
    AttestedComponent, AttestedVersion, AuditRow, CallResult, ContainerState, Event, Exit,
    FailpointHit, FaultProbe, FaultStage, FaultStep, HISTORY_VERSION, LogEntry, PlannedEvent,
    ProbeTiming, Process, ReadKind, Record, SettleStep, TopicCounts,
};
pub use crate::evidence::hashing::{sha256_of, sha256_of_file};
pub use crate::evidence::source::{HistorySource, UnusableHistory};
pub use crate::host::process::sockets::SocketOwner;
pub use crate::host::wait::{PollOutcome, until as wait_until};
pub use crate::names::identity::Trial;
pub use crate::names::setup_failure::SetupFailure;
pub use crate::names::{
    BrokerKind, CallOutcome, EventSet, EvidenceSource, Failpoint, ID_PATTERN, Level, Operation,
    Properties, Role, RowStatus, ServerKind, TopicRole, serialized_name,
};
pub use crate::plan::crash::{SweepMode, plan_crash_points, plan_recording, recorded_round_trips};
pub use crate::plan::{
    Cell, ClientPin, ComputedWait, ControlRef, CrashPoint, Expectation, FrameSide, KnownIssue,
    LeaseKind, PLAN_VERSION, RepeatedRuns, ServerKey, Unit, UnitRole,
};
pub use crate::reports::client_comparison::{ClientComparison, ComparisonRow};
pub use crate::reports::conformance::{Conformance, Implementation, LevelResult};
pub use crate::reports::console::{Style, render as render_console};
pub use crate::reports::diff::{
    Budgets, Diff, DiffOptions, Report as DiffReport, Verdict as DiffVerdict,
};
pub use crate::reports::html::{Logs, render as render_html};
pub use crate::reports::json::{Document, document as json_document, render as render_json};
pub use crate::reports::junit::{TestNaming, render as render_junit};
pub use crate::reports::logs::{LogTail, tails as log_tails};
pub use crate::reports::markdown::render as render_markdown;
pub use crate::reports::{Diagnostics, write_all as write_reports};
pub use crate::saved::{read_evidence, read_plan};
pub use crate::servers::proxy::{ProxyHooks, ProxyListener};
pub use crate::suite::definition::control_spec::Defect;
pub use crate::suite::definition::deviations::{DeviationFrequency, DeviationsFile};
pub use crate::suite::definition::effective_scenario::EffectiveScenario;
pub use crate::suite::definition::handler::{CRASH_EXIT_CODE, FATAL_EXIT_CODE};
pub use crate::suite::definition::manifest::{
    MissingCapability, WorkerManifest, load as load_manifest,
};
pub use crate::suite::definition::model::{
    DeadLetterTopology, Destination, Limits, PhaseEndCondition, ResourcePresence, Scenario,
    SubscriptionType, SuiteFile, Topology, Workload,
};
pub use crate::suite::definition::options::WORKER_OPTIONS;
pub use crate::suite::definition::pins::{PinsFile, ProfileFile};
pub use crate::suite::definition::vocabulary::{CAPABILITIES, CLAUSES, is_id, patterns};
pub use crate::suite::definition::workload::{RepeatPayload, RepeatPublish};
pub use crate::suite::loading::problem::suggest;
pub use crate::suite::reference::descriptions::CLAUSES as CLAUSE_DESCRIPTIONS;
pub use crate::suite::reference::schema::{FileKind, expanded_schema, schema, schema_of};
pub use crate::suite::validate;
pub use crate::suite::validation::rule::{Rule, Severity};
pub use crate::verdict::client_behaviour::ClientBehaviour;
pub use crate::verdict::crash_map::Harm;
pub use crate::verdict::timeline::{FinalStateCounts, Timeline, TimelineEntry, TimelineEntryKind};
pub use crate::verdict::{
    ControlReport, Counts, Host, KnownStatus, RunEvidence, RunRecord, SourcedCount, UnitRun,
    cell_has_failed, judge as judge_histories,
};
pub use crate::wire::{
    BrokerError, ConnectionParser, Direction, EventIndex, FRAME_MAX, Frame, TLS_KIND, UNKNOWN_KIND,
    fakeable_kinds, frame_kinds,
};

#[cfg(feature = "servers")]
pub use crate::{
    commands::command::{definition as command_definition, main as run_command_line},
    commands::explain::{Explanations, keyword_index, list as list_keywords},
    commands::init::{InitOptions, files as init_files, init},
    commands::plan::{plan as plan_command, table as plan_table},
    commands::planning::worker_dirs::manifests as worker_manifests,
    commands::redaction::capture_environment,
    commands::report::conformance_results,
    commands::runner::fail_fast::FirstFailure,
    commands::runner::pins_lock::Lock,
    commands::validate::{MessageFormat, rules as list_rules, validate as validate_command},
    host::containers::engine::select_context,
    host::containers::image::{ImageChoice, candidate_names},
    host::containers::spec::{ServerAddresses, ServerSpec},
    host::env::checkout::cache_folder,
    host::env::run_lock::LABEL_RUN,
    run::execute::NextAction,
    run::worker::build::{build as build_worker, lock_files_hash},
    servers::brokers::{Broker, UnitNames, connect as connect_broker, server_spec as broker_spec},
    servers::effects::postgres::{EffectsDatabase, UnitDatabase, server_spec as postgres_spec},
    servers::pool::{NO_ADDRESSES, server_spec},
};
