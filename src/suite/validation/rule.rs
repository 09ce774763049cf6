//! The table of validation rules, each with its stable name, description and default help.
//! Their logic is elsewhere: in `validate`, `lint` and the code that reads files and options.

use std::fmt;

use serde::{Serialize, Serializer};

/// Whether a problem prevents a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Nothing is run.
    Error,
    /// The scenario runs, but part of it may prove nothing.
    Warning,
}

macro_rules! rules {
    ($($variant:ident $name:literal $about:literal $help:literal)+) => {
        /// A validation rule. Its name, as printed in `error[name]`, is a public interface.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Rule {
            $(#[doc = $about] $variant,)+
        }

        impl Rule {
            /// All rules, in the order in which they are applied to a file.
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            /// The stable name, in lower case with dashes.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            /// A one-line description of the problem.
            pub fn about(self) -> &'static str {
                match self { $(Self::$variant => $about,)+ }
            }

            /// The help for a problem that has no more specific advice.
            pub fn help(self) -> &'static str {
                match self { $(Self::$variant => $help,)+ }
            }
        }
    };
}

rules! {
    // Reading and parsing.
    UnreadableFile "unreadable-file" "a file or directory cannot be read"
        "pass a readable YAML file, or a directory of YAML files"
    NoSuiteFile "no-suite-file" "a directory contains no YAML files"
        "add a *.yaml file with a `kind:` key"
    TooLarge "too-large" "a file exceeds the size, nesting or alias limit"
        "split the file, and use fewer aliases"
    NotUtf8 "not-utf8" "a file is binary, or invalid in its encoding"
        "save the file as UTF-8"
    BadSyntax "bad-syntax" "a file is not valid YAML"
        "check the indentation, quotes and brackets on this line and the preceding lines"
    SecondDocument "second-document" "an included file or a manifest has several documents"
        "move the content after `---` into a separate file"
    MissingKind "missing-kind" "a file has no `kind` key"
        "add `kind:`"
    UnknownKind "unknown-kind" "a file has an unknown `kind`"
        "use suite, fragments, pins, profile, deviations, worker or service"
    DuplicateKey "duplicate-key" "a mapping has a duplicate key"
        "remove one of them"
    UnknownKey "unknown-key" "a key is not recognised"
        "remove the key, or correct its spelling"
    MissingKey "missing-key" "a required key is missing"
        "add the key: it has no default"
    UnknownWord "unknown-word" "a value is not one of the allowed keywords"
        "use an allowed keyword; `ackproof explain` lists them"
    WrongType "wrong-type" "a value has the wrong type"
        "use a value of the expected type"
    Tag "tag" "a value has a YAML tag, which is not supported"
        "remove the tag; quote a string that looks like a number"
    OtherNotation "other-notation" "a number uses an ambiguous YAML notation"
        "use plain decimal digits, or quote the value if it is a string"
    Unprintable "unprintable-character" "a file contains an unprintable character"
        "remove the character, even if it is escaped: it would appear in terminals and reports"

    // Names and references.
    BadName "bad-name" "a name is not valid in ids and paths"
        "use at most 60 alphanumeric characters, dashes and underscores"
    DuplicateName "duplicate-name" "two items of the same kind have the same name"
        "rename one of them"
    DuplicateItem "duplicate-item" "a list has a duplicate item"
        "remove the duplicate"
    UnknownWorker "unknown-worker" "a worker is not defined in the scenario"
        "add it under `workers`"
    UnknownDestination "unknown-destination" "a consumer group or subscription is not defined"
        "add it under `topology.destinations`"
    UnknownPhase "unknown-phase" "a phase is not defined in the scenario"
        "add it under `phases`"
    UnknownFault "unknown-fault" "a fault is not defined in the scenario"
        "add it under `faults`"
    UnknownCheck "unknown-check" "a check name is not recognised"
        "use one of this scenario's checks"
    UnknownClause "unknown-clause" "a clause is not in the delivery contract"
        "use a clause from `ackproof list --contract`, for example `ACK-3`"
    UnknownCapability "unknown-capability" "a client capability is not recognised"
        "use a capability that is defined for this broker's clients"
    UnknownPattern "unknown-pattern" "a pattern is not available for the worker's role"
        "use a pattern that the role supports"
    UnknownLibrary "unknown-library" "no worker provides a client library"
        "use a library name from a worker manifest"
    UnknownOption "unknown-option" "a client option is not recognised"
        "use an option that a worker manifest lists under `options`"
    UnknownEvent "unknown-event" "an event is not in the workload"
        "use an ordinal from 1 to `workload.events`"

    UnknownFrame "unknown-frame" "a protocol frame is not valid for the scenario's servers"
        "name a protocol message for each broker, such as `SendReceipt` on Pulsar"
    BarrierNeverMeets "barrier-never-meets" "two processes can never meet at a barrier"
        "make two processes reach the same failpoint with the same event"
    BadBase64 "bad-base64" "a payload is not valid Base64"
        "use Base64 with `=` padding, as printed by `base64`"

    // The parts of a scenario.
    EmptyText "empty-text" "a title, description or other required string is empty"
        "provide a non-empty value"
    TitleLines "title-lines" "a title has more than one line"
        "move the extra lines into `about`"
    NoScenario "no-scenario" "a suite or profile has no scenarios"
        "add one under `scenarios`"
    NoBroker "no-broker" "a scenario has no brokers"
        "list kafka, pulsar or both under `brokers`"
    NoClause "no-clause" "a scenario has no delivery contract clause"
        "add at least one clause from `ackproof list --contract`"
    NoDestination "no-destination" "a topology has no consumer group or subscription"
        "add one under `topology.destinations`"
    NoPhase "no-phase" "a scenario has no phases"
        "add a phase that starts the workers"
    NoCheck "no-check" "a scenario has no checks"
        "add at least one check under `checks`"
    NoControl "no-control" "a scenario has no negative control for one of its brokers"
        "add a deliberate defect under `controls` that one of the checks must catch"
    NoProducer "no-producer" "no worker publishes the workload"
        "add a worker with `role: producer`: the runner itself never publishes"
    OutOfBounds "out-of-bounds" "a value is out of range"
        "use a value in the allowed range"
    DeadlineTooShort "deadline-too-short" "the deadline expires before the scenario can finish"
        "increase `deadline_s`, or shorten the timers in the workers' `options`"
    NeverStarted "never-started" "a worker is not started in any phase"
        "add it to a phase's `start` list, or remove it"
    Unserved "unserved-destination" "a consumer group or subscription has no consumer"
        "add a consumer with this `destination`, or remove the entry"
    WrongForRole "wrong-for-role" "a setting does not apply to the worker's role"
        "remove the setting, or change `role`"
    MissingForRole "missing-for-role" "a setting required by the worker's role is missing"
        "add the setting, or change `role`"
    NoDeadLetterTopic "no-dead-letter-topic" "a DLQ topic is required but not defined"
        "add `dead_letter: {topic: …, subscription: …}` to the topology"
    NoEvent "no-event" "a handler rule matches no events"
        "select other events, or list poison events under `workload.poison`"
    UnreachedRule "unreached-rule" "a handler rule is unreachable"
        "remove the rule, move it up, or limit the earlier rules with `times`"
    OtherBroker "other-broker" "a setting is for a broker that the scenario does not use"
        "add the broker to the scenario's `brokers`, or remove the setting"
    OptionValue "option-value" "a client option or broker setting has an invalid value"
        "use a value that the client or broker accepts"
    OwnedOption "owned-option" "a connection or identity option is reserved for the runner"
        "remove the option: the runner assigns broker addresses and groups to each unit"
    UndeclaredNeed "undeclared-need" "a capability is used but not listed in `needs`"
        "add it to `needs`, so that clients without it are reported as unsupported"
    BrokerCannot "broker-cannot" "a broker does not support a feature of the scenario"
        "remove the broker from `brokers`"
    StartOrder "start-order" "a worker is started twice, or used while it is not running"
        "check `start` and `stop` in the earlier phases"
    NobodyLeft "nobody-left" "no process is left to take over after a crash"
        "use `then: restart`, or add a second consumer"
    PointNotPassed "point-not-passed" "a worker's role never reaches a failpoint"
        "use a failpoint that the role reaches; see docs/conformance/workers.md"
    NoAckTimeout "no-ack-timeout" "an ack timeout is required but not set"
        "set the ack timeout in the worker's `options`"
    WithheldButCreated "withheld-but-created" "a DLQ resource is both withheld and created"
        "set the resource to `absent` under `topology.dead_letter`"
    TwoInputs "two-inputs" "more than one subscription uses a retry topic"
        "use a separate scenario for each, so that a failure has a single cause"
    NothingToExamine "nothing-to-examine" "a check has nothing to examine in this scenario"
        "remove the check, or change the scenario so that the check applies"
    HazardMismatch "hazard-mismatch" "`hazard` and the expected-loss checks disagree"
        "use `hazard: true` together with an `unretained` or `lost` check"
    ControlChangesNothing "control-changes-nothing" "a negative control has no defect"
        "add a defect under `change` that the scenario does not already have"
    ControlKind "control-kind" "a negative control's `change` does not match its `defect`"
        "set `defect` to the kind that matches the change"
    ChangeDoesNotFit "change-does-not-fit" "an override does not apply to its target"
        "remove the override, or choose another target"
    CheckNotRun "check-not-run" "a referenced check is not run by the scenario"
        "add the check to the scenario"

    VacuousCheck "vacuous-check" "a check can never fail"
        "set an expectation that can fail"
    ChecksExclude "checks-exclude-each-other" "two checks are mutually exclusive"
        "remove or correct one of the checks"
    ChangesNothing "expectation-changes-nothing" "an `expect_for` entry has no effect"
        "change its checks, or remove the entry"

    // Variables, matrices and fragments.
    EmptyVars "empty-vars" "`vars` or `matrix` is empty"
        "add an entry, or remove the key"
    BadVariable "bad-variable" "a variable name or reference is invalid"
        "write `${name}`, using alphanumeric characters, dashes and underscores"
    BadValue "bad-value" "a variable value is invalid"
        "use a single-line string or number of at most 200 characters"
    BadAxis "bad-axis" "a matrix axis is invalid"
        "use a list of values that each contain an alphanumeric character"
    UnknownVariable "unknown-variable" "a variable is not defined"
        "declare it under `vars`, or escape it as `$${`"
    UnusedVariable "unused-variable" "a variable or matrix axis is unused"
        "use it as `${name}`, or remove it"
    ShadowedVariable "shadowed-variable" "a variable and a matrix axis have the same name"
        "rename one of them"
    MisplacedVariable "misplaced-variable" "a variable is used where it cannot be substituted"
        "use variables only in scenario values, and declare them in the scenario or its file"
    UnquotedValue "unquoted-value" "a substituted value needs quotes"
        "enclose the whole string in double quotes"
    MisplacedMatrix "misplaced-matrix" "a scenario's YAML layout prevents matrix expansion"
        "write the scenario as a block list item: `- id: …`"
    AliasIntoMatrix "alias-into-matrix" "an alias refers into a scenario with a matrix"
        "move it into a fragment: its value can differ in each combination"
    TooManyCombinations "too-many-combinations" "a matrix generates too many scenarios"
        "split the scenario"
    BadInclude "bad-include" "`include` is not a list of relative paths at the top of the file"
        "use a list, such as `include: [../fragments/workers.yaml]`"
    MissingInclude "missing-include" "an included file does not exist"
        "use a path relative to the including file"
    IncludeOutside "include-outside" "an included file is outside the suite directory"
        "keep includes under the directory that has `pins.yaml`, or the one you passed"
    IncludeCircle "include-circle" "includes form a cycle"
        "remove one of the includes"
    IncludeDepth "include-depth" "includes are nested too deeply"
        "include the file directly where its fragments are used"
    NoFragments "no-fragments" "an included file is not a fragments file"
        "include only files with `kind: fragments`"
    BadFragments "bad-fragments" "a fragments file is malformed"
        "write `fragments: {name: &name …}`"
    SameAnchor "same-anchor" "an anchor is defined twice across a file and its includes"
        "rename one of them"
    UnknownAnchor "unknown-anchor" "an alias refers to an undefined anchor"
        "define the anchor `&name` before its aliases"
    UnusedInclude "unused-include" "a fragments file is unused"
        "use one of its fragments as `*name`, or remove it"

    // Deviations.
    KnownEvidence "known-evidence" "a known deviation names an evidence check, not a guarantee"
        "remove the deviation: missing evidence always makes a run inconclusive"
    BadDate "bad-date" "a date is invalid"
        "use YYYY-MM-DD, for example `2027-06-30`"
    NeverExpires "never-expires" "a known deviation expires too far in the future"
        "set an expiry date within two years, so that the deviation is reviewed"
    NoSubject "no-subject" "a version range does not name exactly one client or server"
        "set either `client: LIBRARY` or `server: kafka|pulsar|postgres`"
    BadRange "bad-range" "a version range is invalid"
        "use a range such as `>=4.1, <4.3`"
    RangeNotPinned "range-not-pinned" "a version range matches no pinned version"
        "remove the entry, or add a matching pin set"

    // Pins, profiles and manifests.
    BadVersion "bad-version" "a version is invalid"
        "use a version such as `4.3.1`, or a major version such as `17`"
    IncompletePins "incomplete-pins" "a pins file is missing a server version"
        "give a version for postgres and for each broker that the suites use"
    BadGlob "bad-glob" "a glob is invalid"
        "write `property/scenario`, with `*` as a wildcard"
    EmptyCommand "empty-command" "a command is empty"
        "write the program and its arguments as a list"
    NoClient "no-client" "a worker has no client library"
        "add a broker with its library under `clients`"
    BadImage "bad-image" "a container image reference is invalid"
        "use `docker pull` syntax: `registry.example.org/name:tag` or `name@sha256:…`"
    Contradiction "contradiction" "a worker manifest has conflicting settings"
        "remove one of the conflicting entries"
    BadUrl "bad-url" "a URL is invalid"
        "give an http:// or https:// URL that documents the limitation"

    // The delivery contract.
    RedeliveryUnchecked "redelivery-unchecked" "no check covers a redelivery after an ack timeout"
        "add an `overlap` or `deliveries` check for these events, or stay below the ack timeout"
    DedupWindow "dedup-window" "inbox rows expire while a redelivery is still possible"
        "keep inbox rows for longer than any ack timeout, retry or redrive can take"
    PolicyNeedsShared "policy-needs-shared" "a subscription type ignores the client's DLQ policy"
        "use `shared` or `key_shared`, or `mode: application`"
    AbsenceWithoutProof "absence-without-proof" "no fault verifies that a DLQ resource is absent"
        "add a `withhold` fault, which confirms with the broker that the resource is absent"
    FewerPartitions "fewer-partitions" "the DLQ has fewer partitions than its source topic"
        "match the source's partition count, or add DLT-3 to `clauses` if this is intended"
    FaultUnobserved "fault-unobserved" "no check observes the impact of a fault"
        "add a check that the fault can affect, or remove the fault"
    CheckUntested "check-untested" "nothing in the scenario can make a check fail"
        "name the check in a negative control's `caught_by`, or remove it"
    PhaseNeverEnds "phase-never-ends" "a phase's end condition can never be met"
        "change `until`, or change the scenario so that the condition can be met"
    StallNeverEnds "stall-never-ends" "a stall's end condition can never be met"
        "start two consumers in the consumer group or subscription, or change `until`"

    // Command-line arguments, and how they match the files.
    BadFilter "bad-filter" "a filter expression is invalid"
        "use a filter such as `id(GLOB)`, for example `id(dead-letter/*)`"
    BadOption "bad-option" "a command-line option has an invalid value"
        "see the subcommand's --help"
    OccupiedFolder "occupied-folder" "an existing directory would be overwritten"
        "choose a new directory"
    NoPins "no-pins" "the suites lack pinned versions or an upgrade path"
        "add a `kind: pins` file to the directory, or pass one as another argument"
    BadPin "bad-pin" "a pin does not name a server and a version"
        "use NAME=VERSION, for example `kafka=4.3.1`"
    UnknownSet "unknown-set" "a pin set is not defined"
        "pass a `kind: pins` file along with the suites"
    UnknownProfile "unknown-profile" "a profile is not defined"
        "pass a `kind: profile` file along with the suites"
    UnmatchedGlob "unmatched-glob" "a profile's glob matches no scenarios"
        "correct the glob, or remove it"
    UnclearRange "unclear-range" "a pin is too imprecise to match against a version range"
        "pin a full version, or use only major versions in the range"
    NoCell "no-cell" "the selection contains no cells"
        "use a broader filter or another profile"
    NoWorker "no-worker" "no worker can run the scenario"
        "run from the checkout, or pass the worker directory with --workers"
    SameLibrary "same-library" "two workers would produce the same cell ids"
        "select one by passing its directory with --workers"
}

impl Rule {
    /// The default severity of this rule's problems.
    pub fn severity(self) -> Severity {
        match self {
            Self::FewerPartitions | Self::CheckUntested | Self::DeadlineTooShort => {
                Severity::Warning
            }
            _ => Severity::Error,
        }
    }

    /// Whether the rule concerns one key or value, so that the rest of the file can be parsed.
    pub(crate) fn concerns_single_entry(self) -> bool {
        matches!(self, Self::UnknownKey | Self::MissingKey | Self::UnknownWord | Self::WrongType)
    }

    /// Whether the rule reports a reference to something that is not defined.
    pub(crate) fn is_unknown_reference(self) -> bool {
        matches!(
            self,
            Self::UnknownWorker
                | Self::UnknownPhase
                | Self::UnknownCheck
                | Self::UnknownEvent
                | Self::UnknownDestination
                | Self::UnknownPattern
                | Self::UnknownFault
        )
    }

    /// Whether the rule concerns the command line rather than the content of a file.
    pub fn is_command_line_rule(self) -> bool {
        matches!(
            self,
            Self::BadFilter
                | Self::BadOption
                | Self::OccupiedFolder
                | Self::NoPins
                | Self::BadPin
                | Self::UnknownSet
                | Self::UnknownProfile
                | Self::UnclearRange
                | Self::NoCell
                | Self::NoWorker
                | Self::SameLibrary
        )
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&crate::names::serialized_name(self))
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_names_are_kebab_case_and_unique() {
        for (index, rule) in Rule::ALL.iter().enumerate() {
            let is_kebab = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
            assert!(rule.name().chars().all(is_kebab), "{rule}");
            let earlier_rules = &Rule::ALL[..index];
            assert!(earlier_rules.iter().all(|earlier| earlier.name() != rule.name()), "{rule}");
            assert!(!rule.about().is_empty() && !rule.help().is_empty(), "{rule}");
        }
    }
}
