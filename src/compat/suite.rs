//! Released paths under `ackproof::suite`.

pub use crate::suite::{
    FragmentsText as Fragments, LoadedFiles as Loaded, ParsedFile as Read,
    validate_expiry_dates as endless,
};

pub mod change {
    pub use crate::suite::control_spec::{
        ControlOverrides as Change, ControlSpec, Defect, FaultOverrides as FaultChange,
        WorkerOverrides as WorkerChange,
    };
}

pub mod control {
    pub use crate::suite::effective_scenario::EffectiveScenario as Story;
}

pub(crate) mod definition {

    pub(crate) mod deviations {
        pub use crate::suite::deviations::{
            AffectedVersions as VersionsOf, DeviationFrequency as Occurs,
            ScenarioDeviationSpec as KnownSpec, VersionSpecificChecks as ExpectFor,
        };
    }

    pub(crate) mod handler {
        pub use crate::suite::handler::{
            CRASH_EXIT_CODE as CRASH_CODE, EventSelector as Selection,
            FATAL_EXIT_CODE as FATAL_CODE, HandlerAction as Behaviour,
            MAX_WORKLOAD_EVENTS as MOST_EVENTS, first_rule_per_event as deciding,
            rules_matching_event as rules_of,
        };
    }

    pub(crate) mod manifest {
        pub use crate::suite::manifest::{
            BuildSpec as Build, ClientReleases as Releases, MissingCapability as Lack,
            WorkerManifest as Manifest,
        };
    }

    pub(crate) mod model {
        pub use crate::suite::model::{
            PaymentProviderSpec as ProviderSpec, PhaseEndCondition as Until,
            RepeatPayload as AgainPayload, RepeatPublish as Again, ResourcePresence as Presence,
            WorkloadSubset as Share, enables_transaction_coordinator as has_coordinator,
        };
    }

    pub(crate) mod options {
        pub use crate::suite::options::{
            AllowedValues as Values, WORKER_OPTIONS as OWN, find_worker_option as own,
        };
    }

    pub(crate) mod outbox {
        pub use crate::suite::outbox::outbox_owner as outbox_of;
    }

    pub(crate) mod pins {
        pub use crate::suite::pins::{ClientUpgradePath as ClientPath, compile_glob as glob};
    }

    pub(crate) mod program {
        pub use crate::suite::program::{
            EVENT_ID_PLACEHOLDERS as IDS, SampleMessage as Sample, fill_placeholders as filled,
        };
    }

    pub(crate) mod vocabulary {
        pub use crate::names::syntax::{is_image_reference as is_image, is_safe_name as is_word};
        pub use crate::suite::vocabulary::{
            OPTIONAL_PATTERNS as SPECIAL_PATTERNS, PATTERN_WITHOUT_DATABASE as WITHOUT_DATABASE,
            RECORD_LOCK_SETTING as RECORD_LOCK, capability_applies_to as concerns,
            event_set_of_check as check_events,
        };
    }

    pub(crate) mod workload {
        pub use crate::suite::model::{RepeatPayload as AgainPayload, RepeatPublish as Again};
    }
}

pub mod library {
    pub use crate::suite::client_libraries::{
        ClientLibraries as Libraries, ClientLibrary as Library,
    };
}

pub(crate) mod loading {

    pub(crate) mod problem {
        pub use crate::suite::problem::{
            ProblemDetails as Words, closest_match as near, fail_on_errors as refuse_errors,
            is_typo as is_slip,
        };
    }

    pub(crate) mod source {
        pub use crate::suite::source::{SourceFile as Source, YamlPath as Route, YamlStep as At};
    }
}

pub mod machinery {
    pub use crate::suite::unsupported::{
        first_unsupported_feature as missing, no_client_upgrade_path as no_path,
    };
}

pub mod meanings {
    pub use crate::suite::descriptions::{CAPABILITIES, CLAUSES, PATTERNS};
}

pub(crate) mod reference {

    pub(crate) mod schema {
        pub use crate::suite::schema::expanded_schema as filled;
    }
}

pub mod share {
    pub use crate::suite::model::WorkloadSubset as Share;
    pub use crate::suite::workload_subset::{
        includes_first_publish as has_first, includes_repeat_publishes as has_copies,
    };
}

pub mod time {
    pub use crate::spec::duration::{
        ConfiguredTimeout as Configured, DurationSpec as Time, ParseDurationError as BadTime,
    };
}

pub mod versions {
    pub use crate::suite::version_range::{
        ParseRangeError as BadRange, RANGE_HELP, RangeCoverage as Coverage, VersionRange,
    };
}

pub mod words {
    pub use crate::suite::keywords::{
        KEYS, Keyword as Word, KeywordIndex as Words, Presence, SchemaPath as Place,
        SchemaStep as Step, ValueInfo as Holds, file_keywords as of_files,
    };
}
