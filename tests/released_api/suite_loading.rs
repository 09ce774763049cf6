//! The released types and signatures of loading and validation in `suite`.

use std::ops::Range;

use ackproof::names::Role;
use ackproof::suite;
use ackproof::suite::deviations::DeviationsFile;
use ackproof::suite::library::Libraries;
use ackproof::suite::manifest::{Lack, Manifest};
use ackproof::suite::model::{Scenario, SuiteFile};
use ackproof::suite::pins::{PinsFile, ProfileFile};
use ackproof::suite::problem::Words as ProblemWords;
use ackproof::suite::rule::{Rule, Severity};
use ackproof::suite::schema::FileKind;
use ackproof::suite::source::{At, Route, Source};
use ackproof::suite::words::{Holds, Place, Presence, Step, Word, Words};
use ackproof::suite::{Fragments, Loaded, Problem, Read};
use jiff::civil::Date;
use serde_json::Value;

structs! {
    Fragments { relative: String, text: String };
    Loaded {
        suites: Vec<Read<SuiteFile>>, pins: Vec<Read<PinsFile>>, profiles: Vec<Read<ProfileFile>>,
        deviations: Vec<Read<DeviationsFile>>, manifests: Vec<Read<Manifest>>,
        fragments: Vec<Fragments>, libraries: Libraries, files: usize, problems: Vec<Problem>
    };
    Problem {
        file: String, line: usize, column: usize, end: u32, rule: Rule, severity: Severity,
        message: String, help: Box<str>, note: Option<Box<str>>, rendered: Box<str>
    };
    Read<u8> { source: Source, file: u8 };
    Holds { kind: String, default: Option<String>, presence: Presence };
    Place { file: String, steps: Vec<Step> };
    Word {
        word: String, group: &'static str, meaning: String, holds: Option<Holds>,
        places: Vec<Place>
    };
}

public_fields! {
    Source { display: String, relative: String, text: String };
}

enums! {
    Rule {
        UnreadableFile, NoSuiteFile, TooLarge, NotUtf8, BadSyntax, SecondDocument, MissingKind,
        UnknownKind, DuplicateKey, UnknownKey, MissingKey, UnknownWord, WrongType, Tag,
        OtherNotation, Unprintable, BadName, DuplicateName, DuplicateItem, UnknownWorker,
        UnknownDestination, UnknownPhase, UnknownFault, UnknownCheck, UnknownClause,
        UnknownCapability, UnknownPattern, UnknownLibrary, UnknownOption, UnknownEvent,
        UnknownFrame, BarrierNeverMeets, BadBase64, EmptyText, TitleLines, NoScenario, NoBroker,
        NoClause, NoDestination, NoPhase, NoCheck, NoControl, NoProducer, OutOfBounds,
        DeadlineTooShort, NeverStarted, Unserved, WrongForRole, MissingForRole, NoDeadLetterTopic,
        NoEvent, UnreachedRule, OtherBroker, OptionValue, OwnedOption, UndeclaredNeed, BrokerCannot,
        StartOrder, NobodyLeft, PointNotPassed, NoAckTimeout, WithheldButCreated, TwoInputs,
        NothingToExamine, HazardMismatch, ControlChangesNothing, ControlKind, ChangeDoesNotFit,
        CheckNotRun, VacuousCheck, ChecksExclude, ChangesNothing, EmptyVars, BadVariable, BadValue,
        BadAxis, UnknownVariable, UnusedVariable, ShadowedVariable, MisplacedVariable,
        UnquotedValue, MisplacedMatrix, AliasIntoMatrix, TooManyCombinations, BadInclude,
        MissingInclude, IncludeOutside, IncludeCircle, IncludeDepth, NoFragments, BadFragments,
        SameAnchor, UnknownAnchor, UnusedInclude, KnownEvidence, BadDate, NeverExpires, NoSubject,
        BadRange, RangeNotPinned, BadVersion, IncompletePins, BadGlob, EmptyCommand, NoClient,
        BadImage, Contradiction, BadUrl, RedeliveryUnchecked, DedupWindow, PolicyNeedsShared,
        AbsenceWithoutProof, FewerPartitions, FaultUnobserved, CheckUntested, PhaseNeverEnds,
        StallNeverEnds, BadFilter, BadOption, OccupiedFolder, NoPins, BadPin, UnknownSet,
        UnknownProfile, UnmatchedGlob, UnclearRange, NoCell, NoWorker, SameLibrary,
        UndecidedCapability
    }
    Severity { Error, Warning }
    FileKind { Suite, Pins, Profile, Deviations, Fragments, Worker }
    At { Key(&str), Item(usize), Word(&str) }
    Presence { Required, Optional, OneOf }
    Step { Key(String), Name, Item, Word(String) }
}

constants! {
    Rule::ALL: &[Rule];
    FileKind::ALL: [FileKind; 6];
    suite::meanings::CAPABILITIES: &[(&str, &str)];
    suite::meanings::CLAUSES: &[(&str, &str)];
    suite::meanings::PATTERNS: &[(&str, &str)];
    suite::words::KEYS: &str;
}

functions! {
    Loaded::hash(&Loaded) -> String;
    Problem::at(Rule, &str, &str, Range<usize>, ProblemWords) -> Problem;
    Problem::of_file(Rule, &str, ProblemWords) -> Problem;
    Problem::of_request(Rule, ProblemWords) -> Problem;
    Problem::is_error(&Problem) -> bool;
    ProblemWords::new(String) -> ProblemWords;
    ProblemWords::help(ProblemWords, Option<String>) -> ProblemWords;
    ProblemWords::note(ProblemWords, String) -> ProblemWords;
    Rule::severity(Rule) -> Severity;
    Rule::is_of_contract(Rule) -> bool;
    Rule::is_of_one_entry(Rule) -> bool;
    Rule::is_of_a_name(Rule) -> bool;
    Rule::is_of_request(Rule) -> bool;
    Rule::name(Rule) -> &'static str;
    Rule::about(Rule) -> &'static str;
    Rule::help(Rule) -> &'static str;
    FileKind::name(FileKind) -> &'static str;
    Route::key(&Route, &str) -> Route;
    Route::item(&Route, usize) -> Route;
    Route::name(&Route, &str) -> Route;
    Source::new(String, String, String) -> Result<Source, Problem>;
    Source::filled(&Source) -> &str;
    Source::problem(&Source, Rule, &Route, String) -> Problem;
    Source::problem_with_help(&Source, Rule, &Route, String, Option<String>) -> Problem;
    Source::scalar(&Source, &Route) -> Option<&str>;
    Source::visit(&Source, &mut fn(&[At<'static>], Range<usize>));
    Place::is(&Place, &[At]) -> bool;
    Place::text(&Place) -> String;
    Words::add(&mut Words, &str, &Value);
    Words::all(&Words) -> &[Word];
    Words::behind(&Words, &Word) -> Vec<&Word>;
    Words::meanings(&Words, &str) -> Vec<&Word>;
    Words::near(&Words, &str) -> Vec<&str>;
    Words::groups(&Words) -> Vec<(&'static str, Vec<&Word>)>;
    suite::endless(&Loaded, Date) -> Vec<Problem>;
    suite::load(&[&str]) -> Loaded;
    suite::machinery::missing(&Scenario, Option<Role>) -> Option<Lack>;
    suite::machinery::no_path(&str) -> Lack;
    suite::problem::is_slip(&str, Vec<&str>) -> bool;
    suite::problem::near(&str, Vec<&str>) -> Option<&str>;
    suite::problem::refuse_errors(Vec<Problem>) -> Result<Vec<Problem>, Vec<Problem>>;
    suite::problem::suggest(&str, Vec<&str>) -> Option<String>;
    suite::scenario_id(&SuiteFile, &Scenario) -> String;
    suite::schema::filled(FileKind) -> Value;
    suite::schema::schema(FileKind) -> Value;
    suite::schema::schema_of<u8>() -> Value;
    suite::validate(&Loaded) -> Vec<Problem>;
    suite::vocabulary::is_image(&str) -> bool;
    suite::vocabulary::is_word(&str) -> bool;
    suite::words::of_files() -> &'static Words;
}

iterators! {
    Loaded::scenarios(&Loaded) -> (&Read<SuiteFile>, usize, &Scenario);
}
