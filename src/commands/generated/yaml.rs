//! Renders generated scenarios as a suite that is short enough to read and edit.

use serde_json::{Value, json};

use super::scenario::Scenario;

/// The keys of a scenario after its `id`, in the order in which they are written.
const KEYS: [&str; 13] = [
    "title", "about", "clauses", "level", "brokers", "topology", "workload", "workers", "phases",
    "faults", "checks", "limits", "controls",
];
/// A longer list or mapping is written in block style.
const INLINE_MAX: usize = 70;

/// The keys that get an anchor, each with its first value once that is written.
type Anchors = [(&'static str, Option<Value>)];

/// Writes every scenario in full.
pub(crate) fn suite(property: &str, scenarios: &[Scenario]) -> String {
    let mut text = format!("kind: suite\nproperty: {property}\nscenarios:");
    for scenario in scenarios {
        text += &format!("\n  - id: {}\n", scenario.id);
        text += &changed_keys(&to_value(scenario), &Value::Null, &mut []);
    }
    text
}

/// Writes the first scenario in full, and the others as their differences from it. A YAML merge
/// cannot remove a key, so the others must have every key that the first has, except `faults`.
pub(crate) fn suite_with_merges(property: &str, scenarios: &[Scenario]) -> String {
    // The parser's limits on nodes and aliases apply to each document.
    const SCENARIOS_PER_DOCUMENT: usize = 80;
    let chunks = scenarios.chunks(SCENARIOS_PER_DOCUMENT);
    let documents: Vec<String> = chunks.map(|chunk| merged_document(property, chunk)).collect();
    documents.join("---\n")
}

fn merged_document(property: &str, scenarios: &[Scenario]) -> String {
    let mut text = format!("kind: suite\nproperty: {property}\nscenarios:");
    let mut anchors = [("consumer", None), ("relay", None)];
    let mut first = Value::Null;
    for scenario in scenarios {
        let mut value = to_value(scenario);
        if first["faults"].is_array() && value["faults"].is_null() {
            value["faults"] = json!([]);
        }
        let header = if first.is_null() { "&first" } else { "<<: *first" };
        text += &format!("\n  - {header}\n    id: {}\n", scenario.id);
        text += &changed_keys(&value, &first, &mut anchors);
        if first.is_null() {
            first = value;
        }
    }
    text
}

fn changed_keys(scenario: &Value, base: &Value, anchors: &mut Anchors) -> String {
    let changed = KEYS.into_iter().filter(|key| scenario[*key] != base[*key]);
    changed.map(|key| block(key, &scenario[key], 4, anchors)).collect()
}

/// The scenario without the values that a person would leave out.
fn to_value(scenario: &Scenario) -> Value {
    let mut value = json!(scenario);
    for worker in values_mut(&mut value["workers"]) {
        if worker["count"] == 1 {
            worker["count"] = Value::Null;
        }
        values_mut(&mut worker["options"]).for_each(unquote_numbers);
    }
    for pointer in ["/workload/script/producer", "/workload/script/consumer"] {
        if let Some(options) = value.pointer_mut(pointer) {
            unquote_numbers(options);
        }
    }
    remove_empty_fields(&mut value);
    value
}

/// Client options are stored as strings, but their numbers need no quotes.
fn unquote_numbers(options: &mut Value) {
    for option in values_mut(options) {
        if let Some(number) = option.as_str().and_then(|text| text.parse::<u32>().ok())
            && option.as_str() == Some(number.to_string().as_str())
        {
            *option = json!(number);
        }
    }
}

fn values_mut(object: &mut Value) -> impl Iterator<Item = &mut Value> {
    object.as_object_mut().into_iter().flat_map(|fields| fields.values_mut())
}

fn remove_empty_fields(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_empty_fields),
        Value::Object(fields) => {
            // The key of an enum variant, as in `drained: {}`, is needed even without a value.
            let is_variant = fields.len() == 1;
            fields.retain(|_, field| match field {
                Value::Null => false,
                Value::Array(items) => is_variant || !items.is_empty(),
                Value::Object(entries) => is_variant || !entries.is_empty(),
                _ => true,
            });
            fields.values_mut().for_each(remove_empty_fields);
        }
        _ => {}
    }
}

/// YAML flow style. Text is quoted unless it is a plain word, and is never a suite variable.
pub(crate) fn flow(value: &Value) -> String {
    match value {
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(flow).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(fields) => {
            let field = |(key, value)| format!("{}: {}", flow(&json!(key)), flow(value));
            let mut fields: Vec<String> = fields.iter().map(field).collect();
            // A step of a script starts with its action.
            fields.sort_by_key(|field| !field.starts_with("do: "));
            format!("{{{}}}", fields.join(", "))
        }
        Value::String(text) if is_plain_word(text) => text.clone(),
        scalar => escape_invisible(&scalar.to_string()).replace("${", "$${"),
    }
}

/// JSON escapes only ASCII control characters. YAML rejects or folds some others, and a suite must
/// not contain those that change the direction of text.
fn escape_invisible(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        let is_invisible = matches!(
            character,
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        );
        if is_invisible || character.is_control() {
            escaped += &format!("\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

fn is_plain_word(text: &str) -> bool {
    let keywords = ["null", "true", "false", "yes", "no", "on", "off", "y", "n", "nan", "inf"];
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
        && !keywords.contains(&text.to_lowercase().as_str())
}

/// A key and its value. A repeated value of an anchored key becomes an alias.
fn block(key: &str, value: &Value, indent: usize, anchors: &mut Anchors) -> String {
    let mut start = format!("{:indent$}{}:", "", flow(&json!(key)));
    if let Some((_, anchored)) = anchors.iter_mut().find(|(name, _)| *name == key) {
        if anchored.as_ref() == Some(value) {
            return format!("{start} *{key}\n");
        }
        if anchored.is_none() {
            *anchored = Some(value.clone());
            start += &format!(" &{key}");
        }
    }
    let inline = flow(value);
    let is_long = inline.len() > INLINE_MAX;
    let lines: String = match value {
        Value::Object(fields) if is_long => {
            fields.iter().map(|(key, value)| block(key, value, indent + 2, anchors)).collect()
        }
        Value::Array(items) if is_long && !items.iter().all(Value::is_number) => {
            items.iter().map(|value| list_item(value, indent + 2)).collect()
        }
        _ => return format!("{start} {inline}\n"),
    };
    format!("{start}\n{lines}")
}

fn list_item(value: &Value, indent: usize) -> String {
    let variant = value.as_object().filter(|fields| fields.len() == 1);
    let text = match variant.and_then(|fields| fields.iter().next()) {
        Some((key, value)) => block(key, value, indent + 2, &mut []),
        None => flow(value),
    };
    format!("{:indent$}- {}\n", "", text.trim())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::CheckSpec;
    use crate::checks::events::drained::DrainedSpec;
    use crate::commands::generated::scenario::worker;
    use crate::names::{BrokerKind, Role};
    use crate::suite::definition::model::SubscriptionType;

    #[test]
    fn default_values_are_left_out() {
        let mut scenario = Scenario::new("a", BrokerKind::Kafka, "b", SubscriptionType::Shared, 3);
        scenario.workers.insert("producer", worker(Role::Producer));
        scenario.checks.push(CheckSpec::Drained(DrainedSpec {}));
        let expected = "kind: suite\nproperty: p\nscenarios:
  - id: a
    brokers: [kafka]
    topology: {destinations: {b: {subscription: shared}}, partitions: 1}
    workload: {events: 3, keys: 3, payload_bytes: 0}
    workers: {producer: {role: producer}}
    checks: [{drained: {}}]\n";
        assert_eq!(suite("p", &[scenario]), expected);
    }
}
