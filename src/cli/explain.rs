//! `ackproof explain`: what a word means, where it may stand, an example, and who uses it.
//! A word comes in; text for people comes out, or the known words that are most like it.
//! It must never describe a keyword itself: those texts come from the types through the schemas.

mod concepts;
mod options;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use super::command;
use super::report_words::{ProtocolWords, ReportWords, Texts};
use crate::drivers::planning::{self, worker_dirs};
use crate::env::checkout::embedded;
use crate::suite::keywords::{
    Keyword, KeywordIndex, Presence, SchemaPath, UNIMPLEMENTED, ValueInfo, file_keywords,
};
use crate::suite::rule::Rule;
use crate::suite::schema::{FileKind, schema_of};
use crate::suite::source::{SourceFile, YamlStep};
use crate::suite::{self, LoadedFiles, Problem, problem};

/// Used where the suites at hand have no example.
fn built_in_examples() -> [(&'static str, &'static str); 7] {
    [
        ("suite", include_str!("../../fixtures/suites/valid/every-word.yaml")),
        ("suite", include_str!("../../fixtures/suites/valid/by-version.yaml")),
        ("pins", embedded::text("suites/pins.yaml")),
        ("profile", embedded::text("suites/profiles/quick.yaml")),
        ("deviations", include_str!("../../fixtures/suites/valid/deviations.yaml")),
        ("fragments", embedded::text("suites/fragments/billing.yaml")),
        ("worker", include_str!("../../fixtures/suites/valid/worker.yaml")),
    ]
}

const GLOSSARY: &str = "glossary";
/// Lines of an example at most.
const MOST_LINES: usize = 8;
/// Columns of a list at most.
const COLUMNS: usize = 96;

/// Everything that can be explained.
pub fn vocabulary() -> KeywordIndex {
    let mut words = file_keywords().clone();
    words.add("report.json", &schema_of::<ReportWords>());
    words.add("worker protocol", &schema_of::<ProtocolWords>());
    words.add(GLOSSARY, &schema_of::<Texts>());
    words
}

/// All words in their groups.
pub fn list() -> String {
    let mut text = String::from("Run `ackproof explain NAME` to look up any of these.\n");
    for (group, words) in vocabulary().groups() {
        let names: Vec<&str> = words.iter().map(|word| word.word.as_str()).collect();
        let _ = writeln!(text, "\n{group} ({})", names.len());
        text.push_str(&wrapped(&names));
    }
    let concepts = concepts::names();
    let _ = writeln!(text, "\nconcepts ({})\n{}", concepts.len(), wrapped(&concepts));
    text.push_str("You can also look up client options (such as `session.timeout.ms`),\n");
    text.push_str("validation rules (see `ackproof validate --rules`), subcommands and flags.\n");
    text
}

/// Everything that is known about the words: their meanings, and suites to look them up in.
#[derive(Debug)]
pub struct Explanations {
    words: KeywordIndex,
    library: Library,
}

impl Explanations {
    /// Examples and uses come from the suites in the folder, if there is one.
    pub fn open(suites: &Path) -> Self {
        Self { words: vocabulary(), library: Library::open(suites) }
    }

    /// A word in all of its meanings.
    ///
    /// # Errors
    /// A problem that names the nearest known words.
    pub fn of(&self, word: &str) -> Result<String, Problem> {
        if UNIMPLEMENTED.contains(&word) {
            let note = "A scenario with this fault is reported as unsupported.";
            return Ok(format!("{word}  (not implemented)\n  {note}\n"));
        }
        let meanings = self.words.lookup(word);
        let texts = meanings.into_iter().map(|word| self.one(word));
        let option = options::explain(word, &self.library.loaded.libraries);
        let texts = concepts::explain(word).into_iter().chain(option).chain(texts);
        let texts: Vec<String> =
            texts.chain(rule(word)).chain(of_command_line(&word.to_lowercase())).collect();
        if texts.is_empty() { Err(self.unknown(word)) } else { Ok(texts.join("\n")) }
    }

    fn one(&self, word: &Keyword) -> String {
        let mut text = format!("{}  ({})\n", word.word, word.group);
        let _ = writeln!(text, "  {}", word.meaning);
        if let Some(holds) = &word.holds {
            let _ = writeln!(text, "  type: {}", holds.kind);
            let _ = writeln!(text, "  {}", presence(holds));
            text.push_str(&each(&self.words.values_of(word)));
        }
        let places: Vec<_> = word.places.iter().filter(|place| place.file != GLOSSARY).collect();
        if !places.is_empty() {
            text.push_str("  used at:\n");
        }
        for place in places {
            let _ = writeln!(text, "    {}: {}", place.file, place.text());
        }
        let uses = self.library.uses(&word.places);
        if let Some(example) = &uses.example {
            let _ = writeln!(text, "  example ({}):", example.place);
            for line in &example.lines {
                let _ = writeln!(text, "    {line}");
            }
        }
        if !uses.scenarios.is_empty() {
            text.push_str("  used by:\n");
            let names: Vec<&str> = uses.scenarios.iter().map(String::as_str).collect();
            text.push_str(&wrapped(&names));
        }
        text
    }

    fn unknown(&self, word: &str) -> Problem {
        let mut near = self.words.similar(word);
        let mut others = options::names(&self.library.loaded.libraries);
        others.extend(concepts::names());
        let other = problem::closest_match(word, others).filter(|other| !near.contains(other));
        near.extend(other);
        let near: Vec<String> = near.iter().map(|near| format!("`{near}`")).collect();
        let help = match near.is_empty() {
            true => "run `ackproof explain` to list all keywords".to_owned(),
            false => format!("did you mean {}?", near.join(" or ")),
        };
        let words = problem::ProblemDetails::new(format!("unknown keyword `{word}`")).help(help);
        Problem::in_request(Rule::UnknownWord, words)
    }
}

/// What a problem of this name is about.
fn rule(word: &str) -> Option<String> {
    let rule = Rule::ALL.iter().find(|rule| rule.name() == word)?;
    let (severity, about, help) = (rule.severity(), rule.about(), rule.help());
    let commands = match rule {
        Rule::OccupiedFolder => "`init` and `export`",
        Rule::NoWorker | Rule::NoPins => "`validate` and `plan`",
        _ if rule.is_command_line_rule() => "`plan` and `run`",
        _ => "`validate` and `plan`",
    };
    Some(format!("{word}  ({severity} of {commands})\n  {about}\n  help: {help}\n"))
}

/// A verb, or an option with all of its verbs.
fn of_command_line(word: &str) -> Vec<String> {
    let word = word.trim_start_matches('-');
    let (mut texts, mut options) = (Vec::new(), BTreeMap::<String, Vec<String>>::new());
    for verb in command::definition().get_subcommands() {
        let name = verb.get_name();
        if let Some(about) = verb.get_about().filter(|_| name == word) {
            texts.push(format!("{word}  (subcommand)\n  {about}\n"));
        }
        let own = verb.get_arguments().filter(|option| option.get_long() == Some(word));
        for help in own.filter_map(|option| option.get_help()) {
            options.entry(help.to_string()).or_default().push(name.to_owned());
        }
    }
    let option = |(help, verbs): (String, Vec<String>)| {
        format!("--{word}  (option of {})\n  {help}\n", verbs.join(", "))
    };
    texts.extend(options.into_iter().map(option));
    texts
}

/// The words that may stand behind a key, each with its meaning on the same line.
fn each(words: &[&Keyword]) -> String {
    let width = words.iter().map(|word| word.word.chars().count()).max().unwrap_or_default();
    let line = |word: &&Keyword| format!("    {:<width$}  {}\n", word.word, word.meaning);
    let lines: String = words.iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("  values:\n{lines}") }
}

fn presence(holds: &ValueInfo) -> String {
    match (holds.presence, holds.default.as_deref()) {
        (Presence::Required, _) => "required".to_owned(),
        (Presence::OneOf, _) => "one of several alternatives; set exactly one".to_owned(),
        (Presence::Optional, Some(value)) => format!("optional, default `{value}`"),
        (Presence::Optional, None) => "optional".to_owned(),
    }
}

/// Words in lines, with commas between them.
fn wrapped(words: &[&str]) -> String {
    let mut text = String::new();
    let mut line = String::new();
    for (index, word) in words.iter().enumerate() {
        let comma = if index + 1 < words.len() { "," } else { "" };
        if line.chars().count() + word.chars().count() > COLUMNS {
            let _ = writeln!(text, "   {line}");
            line.clear();
        }
        let _ = write!(line, " {word}{comma}");
    }
    let _ = writeln!(text, "   {line}");
    text
}

/// Suites in which words are looked up.
#[derive(Debug)]
struct Library {
    loaded: LoadedFiles,
    builtin: Vec<(&'static str, SourceFile)>,
}

/// Where a word is used.
#[derive(Default)]
struct Uses {
    example: Option<Example>,
    scenarios: BTreeSet<String>,
}

struct Example {
    place: String,
    lines: Vec<String>,
}

impl Library {
    /// Suites that cannot be read are left out: `validate` tells of them.
    fn open(suites: &Path) -> Self {
        let path = suites.exists().then_some(suites);
        let loaded = planning::load(path.as_slice(), &worker_dirs::all());
        let source = |(kind, text): (&'static str, &str)| {
            let source = SourceFile::new("sample".into(), String::new(), text.to_owned());
            Some((kind, source.ok()?))
        };
        let pieces = loaded.fragments.iter().map(|file| (FileKind::Fragments.name(), &*file.text));
        let builtin = pieces.chain(built_in_examples()).filter_map(source).collect();
        Self { loaded, builtin }
    }

    fn uses(&self, places: &[SchemaPath]) -> Uses {
        let mut uses = Uses::default();
        for read in &self.loaded.suites {
            let mut scenarios = BTreeSet::new();
            uses.look(FileKind::Suite.name(), &read.source, places, &mut scenarios);
            let ids = scenarios.iter().filter_map(|index| read.file.scenarios.get(*index));
            uses.scenarios.extend(ids.map(|found| suite::scenario_id(&read.file, &found.value)));
        }
        let pins = self.loaded.pins.iter().map(|read| (FileKind::Pins, &read.source));
        let profiles = self.loaded.profiles.iter().map(|read| (FileKind::Profile, &read.source));
        let deviations = self.loaded.deviations.iter();
        let deviations = deviations.map(|read| (FileKind::Deviations, &read.source));
        let manifests = self.loaded.manifests.iter().map(|read| (FileKind::Worker, &read.source));
        let others = pins
            .chain(profiles)
            .chain(deviations)
            .chain(manifests)
            .map(|(kind, s)| (kind.name(), s));
        let builtin = self.builtin.iter().map(|(kind, source)| (*kind, source));
        for (kind, source) in others.chain(builtin) {
            if uses.example.is_none() {
                uses.look(kind, source, places, &mut BTreeSet::new());
            }
        }
        uses
    }
}

impl Uses {
    /// Looks for the places in one file; `scenarios` takes the positions of those that have one.
    fn look(
        &mut self,
        kind: &str,
        source: &SourceFile,
        places: &[SchemaPath],
        scenarios: &mut BTreeSet<usize>,
    ) {
        let places: Vec<&SchemaPath> = places.iter().filter(|place| place.file == kind).collect();
        source.visit(&mut |way, range| {
            if !places.iter().any(|place| place.matches(way)) {
                return;
            }
            if let [YamlStep::Key("scenarios"), YamlStep::Item(index), ..] = way {
                scenarios.insert(*index);
            }
            self.example.get_or_insert_with(|| example(source, range));
        });
    }
}

/// The lines of a range, without the space in front that all of them have.
fn example(source: &SourceFile, range: Range<usize>) -> Example {
    let text = source.expanded_text();
    let start = text[..range.start].rfind('\n').map_or(0, |newline| newline + 1);
    let held = text[start..range.end].trim_end();
    let end = text[start + held.len()..].find('\n').map_or(text.len(), |n| start + held.len() + n);
    let all: Vec<&str> = text[start..end].lines().collect();
    let indent = all.first().map_or(0, |line| line.len() - line.trim_start().len());
    let dedented = |line: &&str| line.get(indent..).unwrap_or(line.trim_start()).to_owned();
    let mut lines: Vec<String> = all.iter().take(MOST_LINES).map(dedented).collect();
    if all.len() > MOST_LINES {
        lines.push("…".to_owned());
    }
    let line = text[..start].matches('\n').count() + 1;
    // Where something is filled in, lines are no longer those of the file.
    let has_lines = !source.relative.is_empty() && text == source.text;
    let place = match has_lines {
        true => format!("{}:{line}", source.display),
        false => source.display.clone(),
    };
    Example { place, lines }
}
