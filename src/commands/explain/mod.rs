//! `ackproof explain`: prints a keyword's meaning, where it can appear, an example and the
//! scenarios that use it. The meanings come from the schemas, and so from doc comments.

mod catalogue;
mod comparison_rules;
mod concepts;
mod keyword_schemas;
mod options;
mod risks;
mod scenarios;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use self::keyword_schemas::{Glossary, ProtocolKeywords, ReportKeywords};
use super::command;
use crate::commands::planning::{self, worker_dirs};
use crate::commands::try_command::glossary;
use crate::host::env::checkout::embedded;
use crate::suite::loading::problem;
use crate::suite::loading::source::{SourceFile, YamlStep};
use crate::suite::reference::keywords::{
    Keyword, KeywordIndex, Presence, SchemaPath, UNIMPLEMENTED, ValueInfo, file_keywords,
};
use crate::suite::reference::schema::{FileKind, schema_of};
use crate::suite::validation::rule::Rule;
use crate::suite::{self, LoadedFiles, Problem};

/// Sample files by kind, for keywords that the user's suites do not use.
fn built_in_examples() -> [(&'static str, &'static str); 8] {
    [
        ("suite", include_str!("../../../fixtures/suites/valid/every-word.yaml")),
        ("suite", include_str!("../../../fixtures/suites/valid/by-version.yaml")),
        ("pins", embedded::text("suites/pins.yaml")),
        ("pins", FOLLOWED_PINS),
        ("profile", embedded::text("suites/profiles/quick.yaml")),
        ("deviations", include_str!("../../../fixtures/suites/valid/deviations.yaml")),
        ("fragments", embedded::text("suites/fragments/billing.yaml")),
        ("worker", include_str!("../../../fixtures/suites/valid/worker.yaml")),
    ]
}

const FOLLOWED_PINS: &str = "\
kind: pins
sets:
  current:
    kafka: {file: compose.yaml, service: kafka}
    postgres: 17
clients:
  current:
    confluent-kafka: {file: requirements.txt}
";
const GLOSSARY: &str = "glossary";
const MAX_EXAMPLE_LINES: usize = 8;
const MAX_LIST_WIDTH: usize = 96;

/// The keywords of YAML files, reports, the worker protocol and the glossary.
pub fn keyword_index() -> KeywordIndex {
    let mut keywords = file_keywords().clone();
    keywords.add("report.json", &schema_of::<ReportKeywords>());
    keywords.add("worker protocol", &schema_of::<ProtocolKeywords>());
    keywords.add(GLOSSARY, &schema_of::<Glossary>());
    keywords
}

/// Lists all keywords by group.
pub fn list() -> String {
    let mut text = String::from("Run `ackproof explain NAME` to look up any of these.\n");
    for (group, keywords) in keyword_index().groups() {
        let names: Vec<&str> = keywords.iter().map(|keyword| keyword.word.as_str()).collect();
        let _ = writeln!(text, "\n{group} ({})", names.len());
        text.push_str(&wrap_list(&names));
    }
    for (group, names) in other_groups() {
        let _ = write!(text, "\n{group} ({})\n{}", names.len(), wrap_list(&names));
    }
    text.push_str(
        "\nAny scenario name in a report works, such as `error-write-payments-insert`.\n",
    );
    text.push_str("You can also look up client options (such as `session.timeout.ms`),\n");
    text.push_str("validation rules (see `ackproof validate --rules`), subcommands and flags.\n");
    text
}

/// The names that are in no schema.
fn other_groups() -> [(&'static str, Vec<&'static str>); 5] {
    [
        ("concepts", concepts::names()),
        ("likely causes", catalogue::cause_names()),
        ("risks and warnings", risks::names()),
        ("comparison rules", comparison_rules::names()),
        ("scenarios of `try`", glossary::fixed_names()),
    ]
}

/// The keywords, and the files to take examples from.
#[derive(Debug)]
pub struct Explanations {
    keywords: KeywordIndex,
    loaded: LoadedFiles,
    /// Fragments and built-in examples, by file kind.
    samples: Vec<(&'static str, SourceFile)>,
}

impl Explanations {
    /// Loads the suites, if the path exists. Invalid files are skipped: `validate` reports them.
    pub fn open(suites: &Path) -> Self {
        let keywords = keyword_index();
        let path = suites.exists().then_some(suites);
        let loaded = planning::load(path.as_slice(), &worker_dirs::all());
        let parse = |(kind, text): (&'static str, &str)| {
            let source = SourceFile::new("sample".into(), String::new(), text.to_owned());
            Some((kind, source.ok()?))
        };
        let fragments =
            loaded.fragments.iter().map(|file| (FileKind::Fragments.name(), &*file.text));
        let samples = fragments.chain(built_in_examples()).filter_map(parse).collect();
        Self { keywords, loaded, samples }
    }

    /// Explains every meaning of a name. If it has none, the problem suggests similar names.
    pub fn explain(&self, name: &str) -> Result<String, Problem> {
        if UNIMPLEMENTED.contains(&name) {
            let note = "A scenario with this fault is reported as unsupported.";
            return Ok(format!("{name}  (not implemented)\n  {note}\n"));
        }
        let mut sections: Vec<String> = Vec::new();
        sections.extend(concepts::explain(name));
        sections.extend(catalogue::explain_cause(name));
        sections.extend(risks::explain(name));
        sections.extend(comparison_rules::explain(name));
        sections.extend(scenarios::of_service(name));
        sections.extend(options::explain(name, &self.loaded.libraries));
        for keyword in self.keywords.lookup(name) {
            sections.push(self.explain_keyword(keyword));
        }
        sections.extend(explain_rule(name));
        sections.extend(explain_subcommand_or_flag(&name.to_lowercase()));
        if sections.is_empty() || name.contains('/') {
            sections.extend(scenarios::of_suites(name, &self.loaded));
        }
        if sections.is_empty() { Err(self.unknown_keyword(name)) } else { Ok(sections.join("\n")) }
    }

    fn explain_keyword(&self, keyword: &Keyword) -> String {
        let mut text = format!("{}  ({})\n", keyword.word, keyword.group);
        let _ = writeln!(text, "  {}", keyword.meaning);
        if let Some(value) = &keyword.holds {
            let _ = writeln!(text, "  type: {}", value.kind);
            let _ = writeln!(text, "  {}", describe_presence(value));
            text.push_str(&list_values(&self.keywords.values_of(keyword)));
        }
        let paths: Vec<_> = keyword.places.iter().filter(|path| path.file != GLOSSARY).collect();
        if !paths.is_empty() {
            text.push_str("  used at:\n");
        }
        for path in paths {
            let _ = writeln!(text, "    {}: {}", path.file, path.text());
        }
        let usage = self.find_usage(&keyword.places);
        text.push_str(&usage.example.unwrap_or_default());
        if !usage.scenarios.is_empty() {
            text.push_str("  used by:\n");
            let ids: Vec<&str> = usage.scenarios.iter().map(String::as_str).collect();
            text.push_str(&wrap_list(&ids));
        }
        text
    }

    fn find_usage(&self, paths: &[SchemaPath]) -> KeywordUsage {
        let mut usage = KeywordUsage::default();
        for parsed in &self.loaded.suites {
            for index in usage.search(FileKind::Suite.name(), &parsed.source, paths) {
                if let Some(scenario) = parsed.file.scenarios.get(index) {
                    usage.scenarios.insert(suite::scenario_id(&parsed.file, &scenario.value));
                }
            }
        }
        // The other files have no scenarios, and can only supply an example.
        let LoadedFiles { pins, profiles, deviations, manifests, .. } = &self.loaded;
        let mut sources: Vec<(&str, &SourceFile)> = Vec::new();
        sources.extend(pins.iter().map(|file| (FileKind::Pins.name(), &file.source)));
        sources.extend(profiles.iter().map(|file| (FileKind::Profile.name(), &file.source)));
        sources.extend(deviations.iter().map(|file| (FileKind::Deviations.name(), &file.source)));
        sources.extend(manifests.iter().map(|file| (FileKind::Worker.name(), &file.source)));
        sources.extend(self.samples.iter().map(|(kind, source)| (*kind, source)));
        for (kind, source) in sources {
            if usage.example.is_none() {
                usage.search(kind, source, paths);
            }
        }
        usage
    }

    fn unknown_keyword(&self, name: &str) -> Problem {
        let scenario_ids = scenarios::ids(&self.loaded);
        let mut similar = self.keywords.similar(name);
        let mut other_names = options::names(&self.loaded.libraries);
        for (_, names) in other_groups() {
            other_names.extend(names);
        }
        other_names.extend(scenario_ids.iter().map(String::as_str));
        let closest = problem::closest_match(name, other_names);
        let closest = closest.filter(|closest| !similar.contains(closest));
        similar.extend(closest);
        let suggestions: Vec<String> = similar.iter().map(|name| format!("`{name}`")).collect();
        let help = if suggestions.is_empty() {
            "run `ackproof explain` to list all keywords".to_owned()
        } else {
            format!("did you mean {}?", suggestions.join(" or "))
        };
        let details = problem::ProblemDetails::new(format!("unknown keyword `{name}`")).help(help);
        Problem::in_request(Rule::UnknownWord, details)
    }
}

fn explain_rule(name: &str) -> Option<String> {
    let rule = Rule::ALL.iter().find(|rule| rule.name() == name)?;
    let commands = match rule {
        Rule::OccupiedFolder => "`init` and `export`",
        Rule::NoWorker | Rule::NoPins => "`validate` and `plan`",
        _ if rule.is_command_line_rule() => "`plan` and `run`",
        _ => "`validate` and `plan`",
    };
    let severity = rule.severity();
    Some(format!(
        "{name}  ({severity} of {commands})\n  {}\n  help: {}\n",
        rule.about(),
        rule.help()
    ))
}

/// A flag gets one section for each distinct help text, with the subcommands that share it.
fn explain_subcommand_or_flag(name: &str) -> Vec<String> {
    let name = name.trim_start_matches('-');
    let mut sections = Vec::new();
    let mut subcommands_by_help: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for subcommand in command::definition().get_subcommands() {
        let subcommand_name = subcommand.get_name();
        if let Some(about) = subcommand.get_about().filter(|_| subcommand_name == name) {
            sections.push(format!("{name}  (subcommand)\n  {about}\n"));
        }
        let flags = subcommand.get_arguments().filter(|flag| flag.get_long() == Some(name));
        let flags = flags.filter(|_| !["help", "version"].contains(&name));
        for help in flags.filter_map(|flag| flag.get_help()) {
            subcommands_by_help.entry(help.to_string()).or_default().push(subcommand_name.into());
        }
    }
    for (help, subcommands) in subcommands_by_help {
        sections.push(format!("--{name}  (option of {})\n  {help}\n", subcommands.join(", ")));
    }
    sections
}

/// Lists the allowed values of a key, each with its meaning.
fn list_values(values: &[&Keyword]) -> String {
    let width = values.iter().map(|value| value.word.chars().count()).max().unwrap_or_default();
    let line = |value: &&Keyword| format!("    {:<width$}  {}\n", value.word, value.meaning);
    let lines: String = values.iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("  values:\n{lines}") }
}

fn describe_presence(value: &ValueInfo) -> String {
    match (value.presence, value.default.as_deref()) {
        (Presence::Required, _) => "required".to_owned(),
        (Presence::OneOf, _) => "one of several alternatives; set exactly one".to_owned(),
        (Presence::Optional, Some(default)) => format!("optional, default `{default}`"),
        (Presence::Optional, None) => "optional".to_owned(),
    }
}

/// Joins names with commas, on indented lines.
fn wrap_list(names: &[&str]) -> String {
    let mut text = String::new();
    let mut line = String::new();
    for (index, name) in names.iter().enumerate() {
        let comma = if index + 1 < names.len() { "," } else { "" };
        if line.chars().count() + name.chars().count() > MAX_LIST_WIDTH {
            let _ = writeln!(text, "   {line}");
            line.clear();
        }
        let _ = write!(line, " {name}{comma}");
    }
    let _ = writeln!(text, "   {line}");
    text
}

#[derive(Default)]
struct KeywordUsage {
    /// The first use, formatted for printing.
    example: Option<String>,
    /// The ids of the scenarios that use the keyword.
    scenarios: BTreeSet<String>,
}

impl KeywordUsage {
    /// Keeps a file's first match as the example, unless there is one already. Returns the indexes
    /// of the scenarios with a match.
    fn search(&mut self, kind: &str, source: &SourceFile, paths: &[SchemaPath]) -> BTreeSet<usize> {
        let paths: Vec<&SchemaPath> = paths.iter().filter(|path| path.file == kind).collect();
        let mut scenarios = BTreeSet::new();
        source.visit(&mut |steps, range| {
            if !paths.iter().any(|path| path.matches(steps)) {
                return;
            }
            if let [YamlStep::Key("scenarios"), YamlStep::Item(index), ..] = steps {
                scenarios.insert(*index);
            }
            self.example.get_or_insert_with(|| format_example(source, range));
        });
        scenarios
    }
}

/// The location of a range, and its whole lines without the first line's indentation.
fn format_example(source: &SourceFile, range: Range<usize>) -> String {
    let text = source.expanded_text();
    let start = text[..range.start].rfind('\n').map_or(0, |newline| newline + 1);
    let content_end = start + text[start..range.end].trim_end().len();
    let end = text[content_end..].find('\n').map_or(text.len(), |offset| content_end + offset);
    let mut location = source.display.clone();
    // After an expansion, line numbers no longer match the file.
    if !source.relative.is_empty() && text == source.text {
        let _ = write!(location, ":{}", text[..start].matches('\n').count() + 1);
    }
    let mut example = format!("  example ({location}):\n");
    let lines: Vec<&str> = text[start..end].lines().collect();
    let indent = lines.first().map_or(0, |line| line.len() - line.trim_start().len());
    for line in lines.iter().take(MAX_EXAMPLE_LINES) {
        let _ = writeln!(example, "    {}", line.get(indent..).unwrap_or(line.trim_start()));
    }
    if lines.len() > MAX_EXAMPLE_LINES {
        example.push_str("    …\n");
    }
    example
}
