//! Every released path, including re-exports. A module is named by the paths inside it.

paths! {
    ackproof {
        Cause, CellReport, EvidenceError, Loaded, Outcome, Plan, Problem, Request, RunReport,
        Summary, build_plan, judge, load
    }
    ackproof::brokers {
        Answer, Attestation, BadSetting, Broker, BrokerError, LogSink, UnitNames, connect,
        server_spec
    }
    ackproof::brokers::kafka { KafkaObserver, server_spec }
    ackproof::brokers::pulsar { PulsarObserver, server_spec }
    ackproof::checks {
        AlwaysOn, Bound, CHECKS, Check, CheckSpec, Finding, FindingResult, Need, Pin, PinSubject,
        Scope, check_names
    }
    ackproof::checks::acknowledged { AcknowledgedSpec }
    ackproof::checks::agrees { AgreesSpec }
    ackproof::checks::announced { AnnouncedSpec }
    ackproof::checks::answers { AnswersSpec }
    ackproof::checks::balance { BalanceSpec }
    ackproof::checks::carried { Carried }
    ackproof::checks::charges { ChargesSpec }
    ackproof::checks::confirmed { ConfirmedSpec }
    ackproof::checks::conserved { ConservedSpec }
    ackproof::checks::dead_letters { DeadLettersSpec, Fidelity }
    ackproof::checks::deliveries { DeliveriesSpec }
    ackproof::checks::disposition {
        Account, Disposition, Fate, LEGAL_OVERLAPS, Overlap, OverlapWhen, accounts
    }
    ackproof::checks::drained { DrainedSpec }
    ackproof::checks::effects { EffectsSpec }
    ackproof::checks::envelope { EnvelopeSpec }
    ackproof::checks::gaps { Between, GapsSpec }
    ackproof::checks::gives_up { GivesUpSpec }
    ackproof::checks::hot_loop { HotLoop }
    ackproof::checks::issued { IssuedSpec }
    ackproof::checks::kept { Kept }
    ackproof::checks::links_only { LinksOnly }
    ackproof::checks::lookups { LookupsSpec }
    ackproof::checks::lost { LostSpec }
    ackproof::checks::messages { MessagesSpec }
    ackproof::checks::not_advanced { NotAdvancedSpec }
    ackproof::checks::not_redelivered { NotRedeliveredSpec, Since }
    ackproof::checks::numbers { Longest, NumbersSpec, deliveries, longest }
    ackproof::checks::observed {
        Amount, Changes, EventAt, HandedOver, Publication, RowStep, changes, changes_after, entries,
        final_cursors, final_reads_done, handed_over, has_played, is_consumer, keeps_acknowledged,
        message, ordered, other_roles, outbox_rows, publications, published_by_key, put_off,
        rejections, role_of, settle_step, source_positions, waits, written
    }
    ackproof::checks::offsets { OffsetsSpec }
    ackproof::checks::order { OrderBy, OrderSpec }
    ackproof::checks::outbox_status { OutboxStatusSpec }
    ackproof::checks::overlap { OverlapSpec }
    ackproof::checks::progress { ProgressSpec }
    ackproof::checks::published { Published }
    ackproof::checks::reads { ReadsSpec }
    ackproof::checks::reconciled { ReconciledSpec }
    ackproof::checks::recovery { RecoverySpec }
    ackproof::checks::redelivery_counts { RedeliveryCountsSpec }
    ackproof::checks::redrive_known { Growth, RedriveKnownSpec }
    ackproof::checks::settled { Settled }
    ackproof::checks::state { StateSpec }
    ackproof::checks::statements { StatementsSpec }
    ackproof::checks::sums { SumsSpec }
    ackproof::checks::survives { SurvivesSpec }
    ackproof::checks::takes_over { TakesOverSpec }
    ackproof::checks::unavailable { Unavailable, unavailable }
    ackproof::checks::unretained { UnretainedSpec }
    ackproof::checks::within_limit { WithinLimitSpec }
    ackproof::cli::attempt { Arguments, attempt }
    ackproof::cli::clean { clean }
    ackproof::cli::clients { Client, Clients, clients }
    ackproof::cli::command { Broker, definition, main }
    ackproof::cli::compare { Form, compare }
    ackproof::cli::completions { completions }
    ackproof::cli::conform { Candidate, conform }
    ackproof::cli::diff { Arguments, Baseline, Format, diff }
    ackproof::cli::doctor { doctor }
    ackproof::cli::evidence {
        Evidence, EvidenceError, OutputDirectory, PLAN, RUN, RUN_VERSION, claim, gather, judge,
        plan, record, versioned, write
    }
    ackproof::cli::exit { BROKEN, INCONCLUSIVE, INTERRUPTED, OK, USAGE }
    ackproof::cli::explain { Explanations, list, vocabulary }
    ackproof::cli::fail_fast { FirstFailure, after_unit }
    ackproof::cli::hidden { HIDE, capture_environment, hide_what_is_asked_for }
    ackproof::cli::images { boot, images, lock }
    ackproof::cli::init { Choice, files, init }
    ackproof::cli::interrupt { on_signal, unless_interrupted }
    ackproof::cli::judge { judge }
    ackproof::cli::list { Arguments, Clause, Contract, Entry, Form, Listing, list, run }
    ackproof::cli::lock { Lock, NAME, WorkerLock, found, place, refuse_others }
    ackproof::cli::manner { Conduct, MannerArguments, one_or_more }
    ackproof::cli::merge { merge }
    ackproof::cli::output { after, document, message, report, result }
    ackproof::cli::plan { json, plan, table }
    ackproof::cli::programs { look_for, refuse_missing }
    ackproof::cli::record { begun, cpus, host }
    ackproof::cli::report { Wanted, report, shown }
    ackproof::cli::report_words {
        CallResult, Cell, Finding, ProtocolWords, ReportWords, Term, Texts
    }
    ackproof::cli::rerun { rerun }
    ackproof::cli::run { Growth, Known, Manner, OnFailure, Options, Shown, run, run_selected }
    ackproof::cli::schema { Kind, text }
    ackproof::cli::select {
        Selected, WORKERS, WORKERS_VARIABLE, in_checkout, load, manifest_paths, manifests,
        of_this_project, refuse, report, select, select_from, typed, usual_workers
    }
    ackproof::cli::sweep { Arguments, sweep }
    ackproof::cli::validate {
        Arguments, MessageFormat, Surroundings, Validation, rules, run, validate
    }
    ackproof::cli::verify { RootHash, verify }
    ackproof::crash { Answer, How, Swept, Turn, exchange, recording, spread }
    ackproof::env { BlockedPair, EnvError, Traffic }
    ackproof::env::checkout { find, root }
    ackproof::env::container { Addresses, Seat, ServerSpec }
    ackproof::env::content { content }
    ackproof::env::engine { Engine, ServerContainer, StartError, select_context }
    ackproof::env::family { EndOnDrop, MARK, end, freeze, marks, members, states, terminate, thaw }
    ackproof::env::health { HealthTrack, TickGap, load_1m, peak_memory_mb, steal_ticks }
    ackproof::env::image {
        ImageChoice, ResolvedImage, candidates, of_worker, recipes_folder, resolve
    }
    ackproof::env::ledger { Ledger, UnitLedger, server_spec, worker_url }
    ackproof::env::ledger::moving { dump_command }
    ackproof::env::ledger::outbox { table }
    ackproof::env::ledger::programs { Login }
    ackproof::env::link { BoundLink, Condition, Does, Lane, Link, Owner, Pace, Strike, WIRE, Whose }
    ackproof::env::mark { MARK, mark_of, processes }
    ackproof::env::ports { Ports }
    ackproof::env::process { Program, RunningProcess, SignalHandle, Spawner, Started }
    ackproof::env::provider { FirstCharge, Provider }
    ackproof::env::run_lock {
        Keep, LABEL_HOST, LABEL_KEEP, LABEL_LOCK, LABEL_RUN, RunLock, is_free, lock_of, machine,
        remove_dead_locks, scratch_of, state_folder
    }
    ackproof::env::settings {
        BOOT_DEADLINE, DATA, MEMORY, PORTS, REGISTRY, ROOT, Settings, folder, own_folder
    }
    ackproof::env::sockets { Connected, Holder, Socket }
    ackproof::env::sweep { SweepScope, Swept, leftovers, sweep }
    ackproof::env::tool { is_orphaned, mark, output, run }
    ackproof::evidence { History, HistoryError, Recorder, root_hash, sha256_of_file }
    ackproof::evidence::cursor { Cursor, Done, EntryId }
    ackproof::evidence::event {
        At, Attested, AttestedSubject, AuditRow, CallResult, ContainerState, Event, Exit,
        FaultStage, FaultStep, FrameSeen, GAP_US, HISTORY_VERSION, LogEntry, PlannedEvent, Probe,
        ProbeWhen, Process, ReadWhy, Record, SettleStep, Table, TopicCounts
    }
    ackproof::evidence::history { History, HistoryError }
    ackproof::evidence::recorder { Recorder, Triggered }
    ackproof::evidence::seal { root_hash, sha256_of, sha256_of_file }
    ackproof::evidence::secrets { hide, hide_also, patterns, without_own }
    ackproof::faults { EventRef, Fault, FaultSpec, PointTrigger }
    ackproof::faults::admin { AdminAction, AdminSpec }
    ackproof::faults::barrier { BarrierSpec }
    ackproof::faults::cut { Begin, CutSpec, HowCut, Pace, Server }
    ackproof::faults::frame { AfterFrame, FrameAction, FrameSpec, FrameTrigger, Since, Which }
    ackproof::faults::freeze { FreezeSpec }
    ackproof::faults::ground { Ground, Machine }
    ackproof::faults::kill { AfterKill, EarlierAcks, KillSpec }
    ackproof::faults::restart { HowDown, RestartSpec }
    ackproof::faults::stall { StallEnd, StallSpec }
    ackproof::faults::swap { End, Ending, PathSpec, SwapSpec }
    ackproof::faults::unbuilt { SkewSpec, reason }
    ackproof::faults::withhold { Piece, WithholdSpec }
    ackproof::names {
        BadPosition, BrokerKind, CallOutcome, Cause, EventSet, Grade, ID_PATTERN, Level, Operation,
        Outcome, Place, Point, Position, Properties, Role, RowStatus, STATEMENT, ServerKind,
        TopicRole, goes_by, wire_name
    }
    ackproof::names::event_id { event_id, event_integer, event_meant, event_uuid }
    ackproof::plan {
        Cell, ClientPin, ComputedWait, ControlRef, CrashPoint, Expectation, KnownIssue, LeaseKind,
        LeftOut, Moment, OtherClient, PLAN_VERSION, Plan, REDRIVER, Rate, Request, ServerKey,
        Subjects, Unit, UnitKind, build, idle_pins, scenarios, taken
    }
    ackproof::reports { JSON, JUNIT, PAGE, SUMMARY, files, write_all, write_atomically }
    ackproof::reports::conformance {
        CONFORMANCE, CONFORMANCE_VERSION, Conformance, Evidence, Implementation, LevelCounts,
        LevelResult, Shown, Tested, side_by_side
    }
    ackproof::reports::console { Style, render }
    ackproof::reports::diff {
        Aspect, Basis, Budget, Budgets, Cell, Change, DIFF_VERSION, Diff, Difference, Number, Pin,
        Report, Run, Side, Terms, Transition, Verdict
    }
    ackproof::reports::divergence { DIVERGENCE_VERSION, Divergence, Row, Scenario }
    ackproof::reports::html { Logs, render }
    ackproof::reports::json {
        BrokerPart, CellPart, ClientPart, ControlPart, DatabasePart, Document, FindingPart,
        LeftOutPart, RunPart, WaitPart, WorkerPart, document, render, text
    }
    ackproof::reports::junit { render }
    ackproof::reports::logs { LogTail, tails }
    ackproof::reports::markdown { render }
    ackproof::reports::progress { Progress, ProgressEvent, UnitEnding }
    ackproof::run { Notices }
    ackproof::run::board { Board, Place }
    ackproof::run::execute { AfterUnit, Executed, Next, Onward, ReadyWorker, Setup, execute }
    ackproof::run::links { Lanes }
    ackproof::run::nemesis { delivered, hear, trouble }
    ackproof::run::node { Images, Node, Port }
    ackproof::run::scenario { play }
    ackproof::run::servers { BootSetup, Lease, NO_ADDRESSES, Server, Servers, Turn, server_spec }
    ackproof::run::settle { full_disk, read_topic, settle, stop_workers }
    ackproof::run::staff { start_process, start_worker }
    ackproof::run::stage { Hired, Stage }
    ackproof::run::workload { REDRIVE_ID, again, event_id, events, ids, is_planned, items }
    ackproof::saved {
        Evidence, EvidenceError, PLAN, RUN, RUN_VERSION, gather, judge, plan, record, versioned
    }
    ackproof::spec { EventRef, FaultSpec, PointTrigger }
    ackproof::spec::admin { AdminAction, AdminSpec }
    ackproof::spec::barrier { BarrierSpec }
    ackproof::spec::cut { Begin, CutSpec, HowCut, Pace, Server }
    ackproof::spec::frame { AfterFrame, FrameAction, FrameSpec, FrameTrigger, Since, Which }
    ackproof::spec::freeze { FreezeSpec }
    ackproof::spec::kill { AfterKill, EarlierAcks, KillSpec }
    ackproof::spec::restart { HowDown, RestartSpec }
    ackproof::spec::stall { StallEnd, StallSpec }
    ackproof::spec::swap { End, Ending, PathSpec, SwapSpec }
    ackproof::spec::time { BadTime, Configured, Time }
    ackproof::spec::unbuilt { SkewSpec, reason }
    ackproof::spec::withhold { Piece, WithholdSpec }
    ackproof::suite { Fragments, Loaded, Problem, Read, endless, load, scenario_id, validate }
    ackproof::suite::change { Change, ControlSpec, Defect, FaultChange, WorkerChange }
    ackproof::suite::control { Story }
    ackproof::suite::deviations {
        DeviationSpec, DeviationsFile, DeviationsKind, ExpectFor, KnownSpec, Occurs, VersionsOf
    }
    ackproof::suite::handler {
        Behaviour, CRASH_CODE, FATAL_CODE, HandlerRule, MOST_EVENTS, Selection, deciding, rules_of
    }
    ackproof::suite::library { Libraries, Library }
    ackproof::suite::machinery { missing, no_path }
    ackproof::suite::manifest {
        Build, ClientManifest, Lack, Manifest, OtherVersion, Releases, Toolchain, WorkerKind, load
    }
    ackproof::suite::meanings { CAPABILITIES, CLAUSES, PATTERNS }
    ackproof::suite::model {
        Again, AgainPayload, DeadLetterMode, DeadLetterSpec, DeadLetterTopology, Destination,
        Limits, OnDeadLetterFailure, Phase, Presence, ProviderSpec, RawPayload, RedriveSpec,
        Scenario, Share, SubscriptionType, SuiteFile, SuiteKind, Topology, Until, WorkerSpec,
        Workload, has_coordinator
    }
    ackproof::suite::options { ClientOptions, OWN, Values, own }
    ackproof::suite::outbox { applications, outbox_of }
    ackproof::suite::pins {
        ClientPath, Globs, PinsFile, PinsKind, ProfileFile, ProfileKind, ServerImage, glob, is_pin
    }
    ackproof::suite::problem { Problem, Words, is_slip, near, refuse_errors, suggest }
    ackproof::suite::program { IDS, ProgramSpec, Sample, filled }
    ackproof::suite::repeat { RepeatSpec }
    ackproof::suite::rule { Rule, Severity }
    ackproof::suite::schema { FileKind, filled, schema, schema_of }
    ackproof::suite::share { Share, has_copies, has_first }
    ackproof::suite::source { At, Route, Source }
    ackproof::suite::time { BadTime, Configured, Time }
    ackproof::suite::versions { BadRange, Coverage, RANGE_HELP, VersionRange }
    ackproof::suite::vocabulary {
        CAPABILITIES, CLAUSES, CONTRACT_VERSION, ID_HELP, PATTERNS, RECORD_LOCK, SPECIAL_PATTERNS,
        WITHOUT_DATABASE, ack_timeout_option, check_events, concerns, is_id, is_image, is_url,
        is_word, patterns
    }
    ackproof::suite::waits { ComputedWait }
    ackproof::suite::words { Holds, KEYS, Place, Presence, Step, Word, Words, of_files }
    ackproof::suite::workload { Again, AgainPayload, AttributeRule, RawPayload, Workload }
    ackproof::verdict {
        Ages, CellReport, ControlReport, Counts, ExpectationReport, FaultReport, Graded, HistoryRef,
        Host, KnownReport, KnownStatus, Marks, REPORT_VERSION, RateReport, RunInfo, RunRecord,
        RunReport, ServerRun, Summary, UnitRun, WorkerRun, fails, judge
    }
    ackproof::verdict::command { quoted, unchosen }
    ackproof::verdict::course { Balance, Course, Moment, MomentKind }
    ackproof::verdict::crash_map { CrashMap, CrashRow, Harm, Window }
    ackproof::verdict::shown { Shown }
    ackproof::wait { Deadline, SLOWEST, Seen, WaitError, late, millis, tick, until }
    ackproof::wire {
        BrokerError, Conversation, EVENT_ID, FRAME_MAX, Frame, Glimpse, Known, OTHER, Resource, TLS,
        TooLong, Way, answer_to, answered, is_background, kinds
    }
    ackproof::wire::batch { InBatch, batch }
    ackproof::workers::build { BuiltWorker, build, lock_hash, probe_toolchain }
    ackproof::workers::cache { Cache, root }
    ackproof::workers::live { Credit, Hearing, LiveWorker, Said }
    ackproof::workers::probe { Answer, Probe, probe }
    ackproof::workers::protocol {
        Armed, BehaviourRule, BehaviourTable, BrokerAddress, DatabaseAddress, DeadLetter,
        FromWorker, ItemAttributes, LINE_BYTES_MAX, LoadedClient, Outbox, PROTOCOL_VERSION,
        ProviderAddress, Redrive, Source, Start, Target, ToWorker, WorkItem, claims_max, parse
    }
}
