//! Every path that 0.2.0 added, including re-exports. A module is named by the paths inside it.

paths! {
    ackproof { LoadedFiles }
    ackproof::brokers { AdminOutcome, InvalidSetting, StoredMessage }
    ackproof::checks { ExtraEvidence }
    ackproof::checks::disposition { DispositionOverlap, EventAccount, EventFate, OverlapCondition }
    ackproof::checks::numbers { LongestDurations, longest_durations, total_deliveries }
    ackproof::checks::outages { OutageMetrics, outage_metrics }
    ackproof::checks::preserved_fields { Kept }
    ackproof::checks::queries {
        AuditedChanges, EffectAmount, EventAndDestination, OutboxTransition, PublishStatus,
        ReportedDelivery, application_commits, audited_changes, audited_changes_after,
        committed_entries, entries_including_aborted, final_cursors, final_reads_done,
        has_worker_with_role, is_consumer, keeps_acknowledged, lock_waits, non_consumer_processes,
        outbox_transitions, publish_status_by_event, published_by_key, rejections,
        reported_deliveries, retry_topic_backlog, role_of, settle_step_done, source_positions,
        without_batch_index
    }
    ackproof::checks::required_properties { Carried }
    ackproof::cli::arguments { WORKERS_VARIABLE, command_line, one_or_more, path_or_built_in }
    ackproof::cli::clients { ClientEntry, ClientList }
    ackproof::cli::compare { Format }
    ackproof::cli::exit { FAILED }
    ackproof::cli::explain { keyword_index }
    ackproof::cli::images { resolve_all, write_lock }
    ackproof::cli::init { InitOptions }
    ackproof::cli::keyword_schemas {
        CallResult, Cell, Finding, Glossary, ProtocolKeywords, ReportKeywords, Term
    }
    ackproof::cli::list { ClauseCoverage, ContractCoverage, Format, ScenarioEntry, ScenarioList }
    ackproof::cli::output {
        check_write, print_json, print_result, print_run_summary, report_invalid_variables,
        report_problems
    }
    ackproof::cli::protocol_check { WorkerUnderTest, check_worker }
    ackproof::cli::redaction { capture_environment, load_redaction_patterns }
    ackproof::cli::report { ReportCommand, conformance_results }
    ackproof::cli::run { RunRequest, run_plan }
    ackproof::cli::run_options { ExecutionArguments, RunArguments }
    ackproof::cli::sweep { SweepArguments }
    ackproof::cli::try_command { TryArguments, run }
    ackproof::cli::validate { CiSystem }
    ackproof::containers::cleanup {
        CleanupScope, CleanupSummary, container_counts_by_run, remove_dead_runs
    }
    ackproof::containers::content_hash { hash_server_files }
    ackproof::containers::engine {
        ContainerStartError, DockerEngine, ServerContainer, select_context
    }
    ackproof::containers::image {
        ImageChoice, ResolvedImage, candidate_names, recipes_folder, resolve, resolve_for_worker
    }
    ackproof::containers::spec { ClusterMember, ServerAddresses, ServerSpec }
    ackproof::crash {
        ResponseFrame, RoundTrip, SweepMode, SweepTarget, plan_crash_points, plan_recording,
        recorded_round_trips
    }
    ackproof::drivers::pipeline::fail_fast { FirstFailure, after_unit }
    ackproof::drivers::pipeline::output_dir { OutputDirectory, claim, write }
    ackproof::drivers::pipeline::pins_lock {
        FILE_NAME, Lock, WorkerLock, inspect, path_for, verify
    }
    ackproof::drivers::pipeline::programs { check_command_and_schema, check_plan }
    ackproof::drivers::planning { RunnablePlan, load, plan_files, plan_loaded }
    ackproof::drivers::planning::worker_dirs {
        WORKERS_DIR, all, find_built_in, manifest_paths, manifests
    }
    ackproof::effects::payment_provider { FirstChargeFaults, PaymentProvider }
    ackproof::effects::postgres { EffectsDatabase, UnitDatabase, server_spec, worker_url }
    ackproof::effects::postgres::dump { dump_command }
    ackproof::effects::postgres::outbox { outbox_table_name }
    ackproof::effects::postgres::services { ServiceLogin }
    ackproof::env { LockWait, TrafficCounters }
    ackproof::env::health { HealthMonitor }
    ackproof::env::ports { PortAllocator }
    ackproof::env::run_lock { is_unlocked, lock_path, machine_id, temp_folder_of }
    ackproof::env::settings { ServerSettings, folder_from_variable, xdg_folder }
    ackproof::evidence::cursor { SharePartitionState }
    ackproof::evidence::event {
        AttestedComponent, AttestedVersion, CommittedWrite, FailpointHit, FaultProbe, MIN_GAP_US,
        ObservedFrame, ProbeTiming, ReadKind, TracedStep
    }
    ackproof::evidence::hashing { root_hash, sha256_of, sha256_of_file }
    ackproof::evidence::recorder { RecordedTrigger }
    ackproof::evidence::secrets { parse_patterns, redact, redact_document, set_user_patterns }
    ackproof::faults::cut { CutTrigger, NetworkFault, ServerRole }
    ackproof::faults::restart { ShutdownMode }
    ackproof::faults::swap { ServerUpgradePath, UpgradeSide }
    ackproof::faults::target { ServerControl }
    ackproof::faults::withhold { WithheldResource }
    ackproof::names {
        EvidenceSource, Failpoint, LogCoordinates, ParsePositionError, kind_matches, serialized_name
    }
    ackproof::names::event_id { decode_event_id }
    ackproof::plan {
        ExcludedCells, FrameSide, RepeatedRuns, SubjectMode, matching_cell_ids,
        profile_scenario_ids, unused_pin_overrides
    }
    ackproof::process::sockets { Socket, SocketOwner, SocketTable }
    ackproof::process::spawner {
        ProcessSpec, RunningProcess, SignalHandle, SpawnedProcess, Spawner
    }
    ackproof::process::tag { TAG_VARIABLE, all_pids, tag_of }
    ackproof::process::tool { is_orphaned, output, process_tag, run }
    ackproof::process::tree {
        KillTreeOnDrop, TAG_VARIABLE, freeze, kill, live_tags, members, states, terminate, thaw
    }
    ackproof::proxy {
        CAPTURE_DIR_VAR, ConnectionScope, FrameInjection, NetworkCondition, ProxyAction, ProxyHooks,
        ProxyListener, RateLimit, TcpProxy, UnitConnections
    }
    ackproof::reports { HTML_FILE, JSON_FILE, JUNIT_FILE, SUMMARY_FILE, file_names }
    ackproof::reports::client_comparison {
        COMPARISON_VERSION, ClientComparison, ComparisonRow, ScenarioComparison
    }
    ackproof::reports::conformance { CONFORMANCE_FILE, LevelReport, TestedRun, comparison_table }
    ackproof::reports::diff {
        CellChange, CellResult, DiffOptions, MetricChange, RunBasis, RunDifference
    }
    ackproof::reports::json { to_pretty_string }
    ackproof::run { ProgressSender, triggers }
    ackproof::run::context { UnitContext, WorkerBuild, abort, count_delivery }
    ackproof::run::execute { ExecutedRun, NextAction, NextStageHook, RunSetup, UnitEndedHook }
    ackproof::run::node { ImagesByPin, ObserverClient }
    ackproof::run::progress { BarrierArrival, UnitProgress }
    ackproof::run::proxies { UnitProxies }
    ackproof::run::reads { read_topic, record_full_disk }
    ackproof::run::runtime { run_unit, settle }
    ackproof::run::servers { ServerPool, ServerReservation }
    ackproof::run::shutdown { stop_workers }
    ackproof::run::subjects { start_process, start_worker }
    ackproof::run::subjects::worker::messages { dispatch }
    ackproof::run::workload { possible_ids, repeat_publishes, work_items }
    ackproof::saved {
        PLAN_FILE, RUN_FILE, read_evidence, read_plan, read_run_record, read_versioned
    }
    ackproof::spec { FailpointTrigger }
    ackproof::spec::cut { Bandwidth, CutTrigger, NetworkFault, ServerRole }
    ackproof::spec::duration { ConfiguredTimeout, DurationSpec, ParseDurationError }
    ackproof::spec::frame { FramePosition, FrameSelector }
    ackproof::spec::restart { ShutdownMode }
    ackproof::spec::skew { SkewSpec, unsupported_reason }
    ackproof::spec::swap { ServerUpgradePath, UpgradeOutcome, UpgradeSide }
    ackproof::spec::withhold { WithheldResource }
    ackproof::suite { FragmentsText, LoadedFiles, ParsedFile, validate_expiry_dates }
    ackproof::suite::client_libraries { ClientLibraries, ClientLibrary }
    ackproof::suite::control_spec {
        ControlOverrides, ControlSpec, Defect, FaultOverrides, WorkerOverrides
    }
    ackproof::suite::descriptions { CAPABILITIES, CLAUSES, PATTERNS }
    ackproof::suite::deviations {
        AffectedVersions, DeviationFrequency, ScenarioDeviationSpec, VersionSpecificChecks
    }
    ackproof::suite::duration { ConfiguredTimeout, DurationSpec, ParseDurationError }
    ackproof::suite::effective_scenario { EffectiveScenario }
    ackproof::suite::handler {
        CRASH_EXIT_CODE, EventSelector, FATAL_EXIT_CODE, HandlerAction, MAX_WORKLOAD_EVENTS,
        first_rule_per_event, rules_matching_event
    }
    ackproof::suite::keywords {
        KEYS, Keyword, KeywordIndex, Presence, SchemaPath, SchemaStep, ValueInfo, file_keywords
    }
    ackproof::suite::manifest { BuildSpec, ClientReleases, MissingCapability, WorkerManifest }
    ackproof::suite::model {
        PaymentProviderSpec, PhaseEndCondition, RepeatPayload, RepeatPublish, ResourcePresence,
        WorkloadSubset, enables_transaction_coordinator
    }
    ackproof::suite::options { AllowedValues, WORKER_OPTIONS, find_worker_option }
    ackproof::suite::outbox { outbox_owner }
    ackproof::suite::pins { ClientUpgradePath, compile_glob }
    ackproof::suite::problem { ProblemDetails, closest_match, fail_on_errors, is_typo }
    ackproof::suite::program {
        ComposeSpec, EVENT_ID_PLACEHOLDERS, SampleMessage, fill_placeholders
    }
    ackproof::suite::schema { expanded_schema }
    ackproof::suite::source { SourceFile, YamlPath, YamlStep }
    ackproof::suite::unsupported { first_unsupported_feature, no_client_upgrade_path }
    ackproof::suite::version_range { ParseRangeError, RANGE_HELP, RangeCoverage, VersionRange }
    ackproof::suite::vocabulary {
        OPTIONAL_PATTERNS, PATTERN_WITHOUT_DATABASE, RECORD_LOCK_SETTING, capability_applies_to,
        event_set_of_check, is_image_reference, is_safe_name
    }
    ackproof::suite::workload { RepeatPayload, RepeatPublish }
    ackproof::suite::workload_subset {
        WorkloadSubset, includes_first_publish, includes_repeat_publishes
    }
    ackproof::verdict { Durations, EventAnomalies, SourcedCount, cell_has_failed }
    ackproof::verdict::client_behaviour { ClientBehaviour }
    ackproof::verdict::command { shell_quote, without_selection_options }
    ackproof::verdict::crash_map { CrashWindow }
    ackproof::verdict::timeline { FinalStateCounts, Timeline, TimelineEntry, TimelineEntryKind }
    ackproof::wait { MAX_DEADLINE_FACTOR, PollOutcome, sleep_blocking, sleep_until }
    ackproof::wire {
        ConnectionParser, Direction, EVENT_ID_HEADER, EventIndex, FrameSummary, FrameTooLong,
        SqlError, TLS_KIND, UNKNOWN_KIND, fakeable_kinds, frame_kinds, response_kind_for
    }
    ackproof::wire::batch { BatchMessage, split_batch }
    ackproof::workers::build { lock_files_hash }
    ackproof::workers::cache { BuildCache }
    ackproof::workers::live { OutputConfig, WorkerMessage }
    ackproof::workers::probe { ProbeResult, ProtocolProbe, run_probe }
    ackproof::workers::protocol {
        ArmedFailpoint, DeadLetterConfig, ItemSchema, OutboxConfig, RedriveConfig, SourceConfig,
        StartMessage, TargetConfig, message_limit, parse_message
    }
}
