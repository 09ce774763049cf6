//! Derives the JSON Schemas (draft 2020-12) of the YAML files from their Rust types, for editors
//! and other tools. Descriptions and rules belong on those types, so that a schema cannot
//! disagree with its type.

use std::borrow::Cow;
use std::marker::PhantomData;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

pub(crate) use crate::checks::spec::scalar::Scalar;
use crate::checks::{AlwaysOn, CheckSpec};
use crate::names::ID_PATTERN;
use crate::suite::definition::deviations::DeviationsFile;
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::definition::model::SuiteFile;
use crate::suite::definition::pins::{PinsFile, ProfileFile};
use crate::suite::loading::defaults::DEFAULTED_KEYS;
use crate::suite::loading::expand::FragmentsFile;
use crate::suite::reference::descriptions::{CAPABILITIES, CLAUSES, PATTERNS, PROMISES};

/// For schemas only. Validation uses `vocabulary::is_url`.
pub(crate) const URL_PATTERN: &str = r"^https?://\S+$";

/// The type of a YAML file, as given by its key `kind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    Suite,
    Pins,
    Profile,
    Deviations,
    Fragments,
    Worker,
}

impl FileKind {
    pub const ALL: [Self; 6] =
        [Self::Suite, Self::Fragments, Self::Pins, Self::Profile, Self::Deviations, Self::Worker];

    /// The value of `kind`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Suite => "suite",
            Self::Pins => "pins",
            Self::Profile => "profile",
            Self::Deviations => "deviations",
            Self::Fragments => "fragments",
            Self::Worker => "worker",
        }
    }
}

/// The schema of a file as it is written. In a suite, a variable may replace any value.
pub fn schema(kind: FileKind) -> Value {
    let mut schema = expanded_schema(kind);
    schema["title"] = json!(format!("ackproof {}", kind.name()));
    if kind == FileKind::Suite {
        let definitions = schema["$defs"].as_object_mut().into_iter().flat_map(Map::values_mut);
        definitions.for_each(allow_variables);
    }
    schema
}

/// The schema of a file after its variables are expanded.
pub fn expanded_schema(kind: FileKind) -> Value {
    match kind {
        FileKind::Suite => with_defaulted_keys_optional(schema_of::<SuiteFile>()),
        FileKind::Pins => schema_of::<PinsFile>(),
        FileKind::Profile => schema_of::<ProfileFile>(),
        FileKind::Deviations => schema_of::<DeviationsFile>(),
        FileKind::Fragments => schema_of::<FragmentsFile>(),
        FileKind::Worker => schema_of::<WorkerManifest>(),
    }
}

/// Marks a key as optional if the loader has a default for it.
fn with_defaulted_keys_optional(mut schema: Value) -> Value {
    for (name, keys) in DEFAULTED_KEYS {
        let required = schema.pointer_mut(&format!("/$defs/{name}/required"));
        if let Some(Value::Array(required)) = required {
            required.retain(|key| !keys.contains(&key.as_str().unwrap_or_default()));
        }
    }
    schema
}

/// Follows a `$ref`. Returns the definition's name, if there is one, and its schema.
pub(in crate::suite) fn resolve_ref<'a>(
    root: &'a Value,
    schema: &'a Value,
) -> (Option<&'a str>, &'a Value) {
    let name = schema["$ref"].as_str().and_then(|path| path.strip_prefix("#/$defs/"));
    (name, name.map_or(schema, |name| &root["$defs"][name]))
}

/// The schemas of the values in a mapping whose keys the author chooses.
pub(in crate::suite) fn free_key_schemas(schema: &Value) -> impl Iterator<Item = &Value> {
    let patterns = schema["patternProperties"].as_object().into_iter().flat_map(Map::values);
    patterns.chain([&schema["additionalProperties"]]).filter(|value| value.is_object())
}

/// Matches a string that contains a `${name}`.
const VARIABLE_PATTERN: &str = "\\$\\{[^}]*\\}";

fn allow_variables(node: &mut Value) {
    if let Some(variants) = node.get_mut("oneOf").and_then(Value::as_array_mut)
        && variants.iter().any(|variant| variant.get("const").is_some())
    {
        variants.push(json!({"type": "string", "pattern": VARIABLE_PATTERN}));
    }
    if let Some(kind) = node.get("type").cloned() {
        if kind == "integer" || kind == "boolean" {
            // Bounds apply only to numbers and a pattern only to strings, so both can be set.
            node["type"] = json!([kind, "string"]);
            node["pattern"] = json!(VARIABLE_PATTERN);
        } else if let Some(pattern) = node.get("pattern").and_then(Value::as_str) {
            node["pattern"] = json!(format!("{pattern}|{VARIABLE_PATTERN}"));
        }
    }
    match node {
        Value::Object(map) => map.values_mut().for_each(allow_variables),
        Value::Array(items) => items.iter_mut().for_each(allow_variables),
        _ => {}
    }
}

/// The schema of a type, in ackproof's style: each description is one line, and an optional key
/// may be omitted but not `null`.
pub fn schema_of<T: JsonSchema>() -> Value {
    let mut value = SchemaGenerator::default().into_root_schema_for::<T>().to_value();
    tidy(&mut value);
    value
}

fn tidy(value: &mut Value) {
    match value {
        Value::Object(map) => {
            tidy_object(map);
            map.values_mut().for_each(tidy);
        }
        Value::Array(items) => items.iter_mut().for_each(tidy),
        _ => {}
    }
}

fn tidy_object(map: &mut Map<String, Value>) {
    // Editors look for the description of a variant such as `kill: {…}` at its key.
    if let Some(description) = map.get("description").cloned()
        && let Some(Value::Object(properties)) = map.get("properties").cloned()
        && let [key] = properties.keys().collect::<Vec<_>>().as_slice()
        && map.get("required") == Some(&json!([key]))
        && properties[*key].get("description").is_none()
    {
        map["properties"][*key]["description"] = description;
    }
    if let Some(Value::String(text)) = map.get_mut("description") {
        *text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    }
    // Formats such as `uint32` mean nothing to other tools.
    if map.get("format").is_some_and(|format| format.is_string()) {
        map.remove("format");
    }
    if map.get("default").is_some_and(Value::is_null) {
        map.remove("default");
    }
    if let Some(Value::Array(types)) = map.get_mut("type") {
        types.retain(|name| name != "null");
        if let [only] = types.as_slice() {
            map["type"] = only.clone();
        }
    }
    if let Some(Value::Array(choices)) = map.get_mut("anyOf") {
        choices.retain(|choice| choice != &json!({"type": "null"}));
        if let [Value::Object(only)] = choices.as_slice() {
            let only = only.clone();
            map.remove("anyOf");
            for (key, value) in only {
                map.entry(key).or_insert(value);
            }
        }
    }
}

/// Defines marker types for `#[schemars(with = …)]`, whose schemas are written in place.
macro_rules! inline_schemas {
    ($($(#[$doc:meta])* $name:ident: $schema:expr;)+) => {$(
        $(#[$doc])*
        #[derive(Debug)]
        pub(crate) enum $name {}

        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                $schema
            }
        }
    )+};
}
inline_schemas! {
    /// A name that the author of a suite chooses.
    Id: json_schema!({
        "title": "name (a-z, 0-9, dashes and underscores)",
        "type": "string",
        "pattern": ID_PATTERN,
    });
    /// The id of a scenario, which may have capital letters.
    ScenarioId: json_schema!({
        "title": "name (A-Z, a-z, 0-9, dashes and underscores)",
        "type": "string",
        "pattern": "^[A-Za-z][A-Za-z0-9_-]{0,59}$",
    });
    /// An external name that appears in cell ids, such as that of a client library.
    SafeName: json_schema!({
        "title": "identifier (A-Z, a-z, 0-9, dots, dashes and underscores)",
        "type": "string",
        "pattern": "^[A-Za-z0-9][A-Za-z0-9._-]{0,59}$",
    });
    /// Any YAML value.
    AnyFragment: json_schema!({"title": "YAML fragment"});
    /// An override of an option: a scalar, or `null` to remove the option.
    OptionOverride: json_schema!({
        "title": "string, number or boolean; null removes the option",
        "anyOf": [{"type": ["string", "number", "boolean"]}, {"const": null}],
    });
    /// The JSON Schema of a server pin.
    ServerPin: json_schema!({
        "title": "version, such as `4.3.1`, `4.3` or `17-alpine`, or image reference, or \
                  `{file, service}` to follow a Compose service",
        "type": ["string", "number", "object"],
        "pattern": "^([^ ]+:)?[0-9]+(\\.[0-9]+){0,3}(-[A-Za-z0-9.]+)?([=@][^ ]+)?$",
        "properties": {
            "file": {
                "description": "The Compose file whose image decides the server's version, \
                                relative to the pins file.",
                "type": "string",
            },
            "service": {
                "description": "The Compose service that runs the server. It can be omitted if \
                                all that run it have one version.",
                "type": "string",
            },
        },
        "required": ["file"],
        "additionalProperties": false,
    });
    /// The JSON Schema of a client pin.
    ClientVersionPin: json_schema!({
        "title": "version, such as `4.3.1`, or `{file}` to follow a dependency file",
        "type": ["string", "number", "object"],
        "pattern": "^[0-9]+(\\.[0-9]+){0,3}(-[A-Za-z0-9.]+)?$",
        "properties": {
            "file": {
                "description": "The dependency file that decides the library's version, such as \
                                `requirements.txt`, `go.mod` or `pom.xml`, relative to the pins \
                                file.",
                "type": "string",
            },
        },
        "required": ["file"],
        "additionalProperties": false,
    });
}

/// Defines marker types for `#[schemars(with = …)]` that accept one of several keywords.
macro_rules! keyword_schemas {
    ($($name:ident: $description:literal, $variants:expr;)+) => {$(
        #[derive(Debug)]
        pub(crate) enum $name {}

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                let variants: Vec<Value> = $variants(generator);
                json_schema!({"description": $description, "oneOf": variants})
            }
        }
    )+};
}
keyword_schemas! {
    ClauseId: "A clause of the delivery contract.", |_| keywords(CLAUSES);
    CapabilityName: "A client capability.", |_| keywords(CAPABILITIES);
    PatternName: "The pattern that a worker uses to process events.", |_| keywords(PATTERNS);
    CheckName: "One of the scenario's checks.", check_names;
    RuleName: "One of the scenario's checks, an always-on check or a promise.", rule_names;
}

fn keywords(descriptions: &[(&str, &str)]) -> Vec<Value> {
    descriptions.iter().map(|(name, text)| keyword(name, Some(&json!(text)))).collect()
}

fn keyword(name: &str, description: Option<&Value>) -> Value {
    json!({"type": "string", "const": name, "description": description})
}

/// The keys of `CheckSpec`, with the descriptions of its variants.
fn check_names(generator: &mut SchemaGenerator) -> Vec<Value> {
    let spec = CheckSpec::json_schema(generator).to_value();
    let variants = spec["oneOf"].as_array().into_iter().flatten();
    let names = variants.filter_map(|variant| {
        let name = variant["properties"].as_object()?.keys().next()?.clone();
        Some(keyword(&name, variant.get("description")))
    });
    names.collect()
}

fn rule_names(generator: &mut SchemaGenerator) -> Vec<Value> {
    let schema = AlwaysOn::json_schema(generator).to_value();
    let always_on = schema["oneOf"].as_array().cloned().unwrap_or_default();
    check_names(generator).into_iter().chain(always_on).chain(keywords(PROMISES)).collect()
}

/// The schema of a map whose keys are the variants of an enum, each with its description.
#[derive(Debug)]
pub(crate) struct Keyed<K, V>(PhantomData<(K, V)>);

impl<K: JsonSchema, V: JsonSchema> JsonSchema for Keyed<K, V> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("{}_by_{}", V::schema_name(), K::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let keys = K::json_schema(generator).to_value();
        let value = generator.subschema_for::<V>().to_value();
        let mut properties = Map::new();
        for key in keys["oneOf"].as_array().into_iter().flatten() {
            let Some(name) = key["const"].as_str() else { continue };
            let mut value = value.clone();
            value["description"] = key["description"].clone();
            properties.insert(name.to_owned(), value);
        }
        json_schema!({
            "type": "object", "properties": properties, "additionalProperties": false,
        })
    }
}
