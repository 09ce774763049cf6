//! An index of every key and keyword value in the JSON Schemas, with its description, type, default
//! and paths. It has no descriptions of its own: add a missing one as a doc comment on the type.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::Value;

use crate::checks::AlwaysOn;
use crate::suite::loading::source::YamlStep;
use crate::suite::reference::schema::{FileKind, expanded_schema, free_key_schemas, resolve_ref};

/// One meaning of a key or a keyword value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keyword {
    pub word: String,
    /// The heading under which `ackproof explain` lists it.
    pub group: &'static str,
    pub meaning: String,
    /// The value that it takes, if it is a key.
    pub holds: Option<ValueInfo>,
    /// The paths at which it is allowed, in all kinds of files.
    pub places: Vec<SchemaPath>,
}

/// Describes the value of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueInfo {
    /// The type in prose, such as `integer, 1 to 64`.
    pub kind: String,
    /// As YAML.
    pub default: Option<String>,
    pub(crate) presence: Presence,
}

/// Whether a key is required.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presence {
    Required,
    Optional,
    /// One of several keys, of which exactly one is required.
    OneOf,
}

/// A path at which a keyword is allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaPath {
    /// The file's `kind`, or the name of another document.
    pub file: String,
    pub(crate) steps: Vec<SchemaStep>,
}

/// One step of a path in a schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SchemaStep {
    Key(String),
    /// A key that the author chooses.
    Name,
    /// Any item of a list.
    Item,
    /// The keyword itself, as a value.
    Word(String),
}

impl SchemaPath {
    /// Whether a path in a document matches this one.
    pub fn matches(&self, path: &[YamlStep]) -> bool {
        self.steps.len() == path.len()
            && self.steps.iter().zip(path).all(|steps| match steps {
                (SchemaStep::Key(wanted), YamlStep::Key(key)) => wanted == key,
                (SchemaStep::Word(wanted), YamlStep::Word(word)) => wanted == word,
                (SchemaStep::Name, YamlStep::Key(_)) | (SchemaStep::Item, YamlStep::Item(_)) => {
                    true
                }
                _ => false,
            })
    }

    /// The path as shown to users: `scenarios[].workers.NAME.role: consumer`.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for step in &self.steps {
            let dot = if text.is_empty() { "" } else { "." };
            match step {
                SchemaStep::Key(key) => text.push_str(&format!("{dot}{key}")),
                SchemaStep::Name => text.push_str(&format!("{dot}NAME")),
                SchemaStep::Item => text.push_str("[]"),
                SchemaStep::Word(word) => text.push_str(&format!(": {word}")),
            }
        }
        text
    }

    /// Whether this is the path of a keyword value of `key`, alone or in a list.
    fn is_value_of(&self, key: &Self) -> bool {
        let rest = self.steps.strip_prefix(key.steps.as_slice());
        self.file == key.file
            && matches!(rest, Some([SchemaStep::Word(_)] | [SchemaStep::Item, SchemaStep::Word(_)]))
    }
}

/// The group for the keywords of each schema definition. The rest are in `KEYS` or `OTHER_VALUES`.
const GROUPS: &[(&str, &str)] = &[
    ("CheckSpec", "checks"),
    ("CheckName", "checks"),
    ("RuleName", "checks"),
    ("AlwaysOn", ALWAYS_ON),
    ("FaultSpec", "faults"),
    ("ScriptAction", "script steps"),
    ("Point", "failpoints"),
    ("EventSet", "event sets"),
    ("Selection", "event selectors"),
    ("Until", "phase end conditions"),
    ("Behaviour", "handler actions"),
    ("PatternName", "patterns"),
    ("CapabilityName", "capabilities"),
    ("Outcome", "outcomes"),
    ("Cause", "causes"),
    ("Carried", "DLQ message properties"),
    ("Grade", "evidence sources"),
    ("FindingResult", "check results"),
    ("Role", "roles"),
    ("BrokerKind", "brokers"),
    ("SubscriptionType", "subscription types"),
    ("Level", "levels"),
    ("Defect", "defects"),
    ("Operation", "worker operations"),
    ("CallOutcome", "operation results"),
    ("ClauseId", "clauses"),
    ("Term", "glossary"),
];
const ALWAYS_ON: &str = "always-on checks";
/// The group of ordinary keys.
pub(crate) const KEYS: &str = "keys";
const OTHER_VALUES: &str = "other values";

/// Faults that parse but have no implementation. They are never listed or suggested.
pub(crate) const UNIMPLEMENTED: &[&str] = &["skew"];

/// A type's description lists at most this many values. `ackproof explain` shows them all.
const MAX_LISTED_VALUES: usize = 12;

/// The keywords of several schemas, in schema order.
#[derive(Debug, Clone, Default)]
pub struct KeywordIndex(Vec<Keyword>);

/// The keywords of every kind of YAML file.
pub(crate) fn file_keywords() -> &'static KeywordIndex {
    static INDEX: LazyLock<KeywordIndex> = LazyLock::new(|| {
        let mut index = KeywordIndex::default();
        FileKind::ALL.iter().for_each(|kind| index.add(kind.name(), &expanded_schema(*kind)));
        index
    });
    &INDEX
}

impl KeywordIndex {
    /// The keys of the mapping at a path in a kind of file.
    pub(in crate::suite) fn keys_at(&self, file: &str, path: &[YamlStep]) -> Vec<(&str, Presence)> {
        let mut keys = Vec::new();
        for keyword in &self.0 {
            let Some(value) = &keyword.holds else { continue };
            let key_path: Vec<YamlStep> =
                path.iter().cloned().chain([YamlStep::Key(&keyword.word)]).collect();
            if keyword.places.iter().any(|place| place.file == file && place.matches(&key_path)) {
                keys.push((keyword.word.as_str(), value.presence));
            }
        }
        keys
    }

    /// Adds the keywords of a schema. `file` names the document that the schema describes.
    pub(crate) fn add(&mut self, file: &str, schema: &Value) {
        let mut walker = SchemaWalker { file, root: schema, path: Vec::new(), index: &mut self.0 };
        walker.visit(schema);
    }

    pub fn all(&self) -> &[Keyword] {
        &self.0
    }

    /// The keyword values that a key accepts, in schema order.
    pub(crate) fn values_of(&self, key: &Keyword) -> Vec<&Keyword> {
        let is_under_key =
            |path: &SchemaPath| key.places.iter().any(|parent| path.is_value_of(parent));
        self.0.iter().filter(|keyword| keyword.places.iter().any(is_under_key)).collect()
    }

    /// All meanings of a word. Without an exact match, separators, case and plurals are ignored.
    pub fn lookup(&self, word: &str) -> Vec<&Keyword> {
        let exact: Vec<&Keyword> = self.0.iter().filter(|keyword| keyword.word == word).collect();
        if !exact.is_empty() {
            return exact;
        }
        self.0.iter().filter(|keyword| normalize(&keyword.word) == normalize(word)).collect()
    }

    /// Up to three keywords that resemble a word, the closest first.
    pub(crate) fn similar(&self, word: &str) -> Vec<&str> {
        let word = normalize(word);
        let mut by_distance = BTreeSet::new();
        for keyword in &self.0 {
            let candidate = normalize(&keyword.word);
            let distance = strsim::damerau_levenshtein(&word, &candidate);
            let is_substring = word.len() > 2 && candidate.contains(&word);
            if is_substring || distance * 3 <= candidate.chars().count().max(3) {
                by_distance.insert((distance, keyword.word.as_str()));
            }
        }
        by_distance.into_iter().map(|(_, word)| word).take(3).collect()
    }

    /// Each group with its distinct keywords, in schema order.
    pub fn groups(&self) -> Vec<(&'static str, Vec<&Keyword>)> {
        let listed = GROUPS.iter().map(|(_, group)| *group);
        let mut groups: Vec<(&'static str, Vec<&Keyword>)> = Vec::new();
        for group in [KEYS].into_iter().chain(listed).chain([OTHER_VALUES]) {
            if groups.iter().any(|(earlier, _)| *earlier == group) {
                continue;
            }
            let mut members: Vec<&Keyword> = Vec::new();
            for keyword in self.0.iter().filter(|keyword| keyword.group == group) {
                if !members.iter().any(|member| member.word == keyword.word) {
                    members.push(keyword);
                }
            }
            groups.push((group, members));
        }
        groups
    }
}

fn normalize(word: &str) -> String {
    let word = word.to_lowercase().replace(['_', ' '], "-");
    word.strip_suffix('s').unwrap_or(&word).to_owned()
}

/// Adds the keywords of one schema to the index.
struct SchemaWalker<'a> {
    file: &'a str,
    root: &'a Value,
    /// The path of the schema node that is being visited.
    path: Vec<SchemaStep>,
    index: &'a mut Vec<Keyword>,
}

impl SchemaWalker<'_> {
    fn visit(&mut self, schema: &Value) {
        let (name, schema) = resolve_ref(self.root, schema);
        let listed = GROUPS.iter().find(|(definition, _)| Some(*definition) == name);
        let key_group = listed.map_or(KEYS, |(_, group)| *group);
        let value_group = listed.map_or(OTHER_VALUES, |(_, group)| *group);
        for variant in schema["oneOf"].as_array().into_iter().flatten() {
            if let Some(word) = variant["const"].as_str() {
                // Some definitions mix ordinary checks with always-on checks.
                let is_always_on = value_group == "checks" && is_always_on_check(word);
                let group = if is_always_on { ALWAYS_ON } else { value_group };
                self.record(
                    SchemaStep::Word(word.to_owned()),
                    group,
                    &variant["description"],
                    None,
                );
            } else {
                self.visit_keys(variant, key_group, Presence::OneOf);
            }
        }
        for word in schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            // These lack a description. Recording them makes the omission visible.
            self.record(SchemaStep::Word(word.to_owned()), value_group, &Value::Null, None);
        }
        self.visit_keys(schema, KEYS, Presence::Optional);
        for value_schema in free_key_schemas(schema) {
            self.visit_child(SchemaStep::Name, value_schema);
        }
        if schema["items"].is_object() {
            self.visit_child(SchemaStep::Item, &schema["items"]);
        }
    }

    fn visit_child(&mut self, step: SchemaStep, schema: &Value) {
        self.path.push(step);
        self.visit(schema);
        self.path.pop();
    }

    fn visit_keys(&mut self, schema: &Value, group: &'static str, presence: Presence) {
        for (key, property) in schema["properties"].as_object().into_iter().flatten() {
            if UNIMPLEMENTED.contains(&key.as_str()) {
                continue;
            }
            let value = ValueInfo {
                kind: describe_type(self.root, property),
                default: property.get("default").map(to_yaml),
                presence: match presence {
                    Presence::Optional if is_required(schema, key) => Presence::Required,
                    _ => presence,
                },
            };
            let (_, definition) = resolve_ref(self.root, property);
            let description = property.get("description").unwrap_or(&definition["description"]);
            self.record(SchemaStep::Key(key.clone()), group, description, Some(value));
            self.visit_child(SchemaStep::Key(key.clone()), property);
        }
    }

    /// Adds a keyword, or adds a path to the keyword that has the same meaning.
    fn record(
        &mut self,
        step: SchemaStep,
        group: &'static str,
        description: &Value,
        holds: Option<ValueInfo>,
    ) {
        let (SchemaStep::Key(word) | SchemaStep::Word(word)) = step.clone() else { return };
        let meaning = description.as_str().unwrap_or_default().to_owned();
        let steps = self.path.iter().cloned().chain([step]).collect();
        let place = SchemaPath { file: self.file.to_owned(), steps };
        // A check is a key in `checks`, but a plain value where a control names it.
        let is_same = |known: &&mut Keyword| {
            (known.group, &known.word, &known.meaning) == (group, &word, &meaning)
                && (known.holds == holds || known.holds.is_none() || holds.is_none())
        };
        match self.index.iter_mut().find(is_same) {
            Some(known) => {
                known.holds = known.holds.take().or(holds);
                known.places.push(place);
            }
            None => self.index.push(Keyword { word, group, meaning, holds, places: vec![place] }),
        }
    }
}

fn is_always_on_check(word: &str) -> bool {
    AlwaysOn::ALL.iter().any(|check| check.name() == word)
}

fn describe_type(root: &Value, schema: &Value) -> String {
    let (_, schema) = resolve_ref(root, schema);
    if let Some(variants) = schema["oneOf"].as_array() {
        return describe_choices(variants.iter().filter_map(describe_variant).collect());
    }
    if let Some(title) = schema["title"].as_str() {
        return title.to_owned();
    }
    let types: Vec<&str> = match &schema["type"] {
        Value::Array(names) => names.iter().filter_map(Value::as_str).collect(),
        name => name.as_str().into_iter().collect(),
    };
    match types.as_slice() {
        ["integer"] => format!("integer{}", describe_bounds(schema)),
        ["boolean"] => "`true` or `false`".to_owned(),
        ["array"] => format!("list of: {}", describe_type(root, &schema["items"])),
        ["object"] => describe_mapping(root, schema),
        ["string"] if schema["pattern"] == crate::names::ID_PATTERN => {
            "name (a-z, 0-9, dashes and underscores)".to_owned()
        }
        _ => "string".to_owned(),
    }
}

fn describe_mapping(root: &Value, schema: &Value) -> String {
    if let Some(properties) = schema["properties"].as_object() {
        let label = |key: &String| {
            if is_required(schema, key) { key.clone() } else { format!("[{key}]") }
        };
        let keys: Vec<String> = properties.keys().map(label).collect();
        return format!("mapping with {}", keys.join(", "));
    }
    match free_key_schemas(schema).next() {
        Some(value) => format!("mapping of names to: {}", describe_type(root, value)),
        None => "empty mapping: `{}`".to_owned(),
    }
}

/// A variant's constant, or its only key.
fn describe_variant(variant: &Value) -> Option<String> {
    if let Some(constant) = variant["const"].as_str() {
        return Some(constant.to_owned());
    }
    let key = variant["properties"].as_object()?.keys().next()?;
    (!UNIMPLEMENTED.contains(&key.as_str())).then(|| format!("{key}: …"))
}

fn describe_choices(mut choices: Vec<String>) -> String {
    let omitted = choices.len().saturating_sub(MAX_LISTED_VALUES);
    choices.truncate(MAX_LISTED_VALUES);
    let more = if omitted > 0 { format!(", and {omitted} more") } else { String::new() };
    match choices.as_slice() {
        [only] => format!("`{only}`"),
        _ => format!("one of: {}{more}", choices.join(", ")),
    }
}

fn describe_bounds(schema: &Value) -> String {
    match (schema["minimum"].as_u64().filter(|min| *min > 0), schema["maximum"].as_u64()) {
        (Some(min), Some(max)) => format!(", {min} to {max}"),
        (Some(min), None) => format!(", {min} or more"),
        (None, Some(max)) => format!(", 0 to {max}"),
        (None, None) => String::new(),
    }
}

fn is_required(schema: &Value, key: &str) -> bool {
    schema["required"].as_array().is_some_and(|required| required.iter().any(|name| name == key))
}

fn to_yaml(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
