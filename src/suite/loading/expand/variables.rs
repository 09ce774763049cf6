//! Reads the `vars` and `matrix` declarations of a suite, finds the `${name}` placeholders of each
//! scenario, and lists its combinations of values.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use granit_parser::ScalarStyle;

use super::ambiguity::is_ambiguous_number;
use super::outline::{Content, Node, is_name_char};
use super::{Combination, MAX_EXPANDED_BYTES, Reporter};
use crate::suite::definition::vocabulary::{SCENARIO_ID_HELP, is_id, is_scenario_id};
use crate::suite::loading::parse::MAX_NODES;
use crate::suite::loading::problem::suggest;
use crate::suite::validation::rule::Rule;

const MAX_VALUE_CHARS: usize = 200;

/// A variable, which has one value, or a matrix axis.
pub(super) struct Variable {
    name: String,
    key_range: Range<usize>,
    values: Vec<Literal>,
}

struct Literal {
    text: String,
    range: Range<usize>,
}

/// A `${name}`, or the escape `$${`.
pub(super) struct Placeholder {
    pub(super) range: Range<usize>,
    /// `None` for the escape.
    pub(super) name: Option<String>,
    /// The style of the surrounding scalar.
    style: ScalarStyle,
}

/// A scenario as written, with the combinations of values to substitute into it.
pub(super) struct ScenarioTemplate {
    pub(super) range: Range<usize>,
    pub(super) combinations: Vec<Combination>,
    pub(super) placeholders: Vec<Placeholder>,
    pub(super) matrix_key: Option<Range<usize>>,
}

/// The size of the copies that the matrices of one document generate.
#[derive(Default)]
pub(super) struct MatrixTotal {
    nodes: usize,
    bytes: usize,
}

impl MatrixTotal {
    /// Adds the copies of a scenario, unless the document would then be too large.
    fn try_add(&mut self, scenario: &Node, copies: usize) -> bool {
        let nodes = self.nodes.saturating_add(copies.saturating_mul(count_nodes(scenario)));
        let bytes = self.bytes.saturating_add(copies.saturating_mul(scenario.range.len()));
        let fits = nodes <= MAX_NODES && bytes <= MAX_EXPANDED_BYTES;
        if fits {
            *self = Self { nodes, bytes };
        }
        fits
    }
}

/// A lower bound, because aliases and defaults add more.
fn count_nodes(node: &Node) -> usize {
    let entries = node.entries().iter().flat_map(|(key, value)| [key, value]);
    let children = entries.chain(node.items().unwrap_or_default());
    1 + children.map(count_nodes).sum::<usize>()
}

/// Reads the `vars` of a file or a scenario.
pub(super) fn read_variables(parent: &Node, reporter: &mut Reporter<'_>) -> Vec<Variable> {
    let mut variables = Vec::new();
    for (key, name, node) in declarations(parent, "vars", reporter) {
        let Some(value) = read_literal(node, reporter) else { continue };
        variables.push(Variable { name, key_range: key.range.clone(), values: vec![value] });
    }
    variables
}

fn read_axes(scenario: &Node, reporter: &mut Reporter<'_>) -> Vec<Variable> {
    let mut axes = Vec::new();
    for (key, name, node) in declarations(scenario, "matrix", reporter) {
        let Some(items) = node.items() else {
            let message = "a matrix axis must be a list";
            let help = format!("write `{name}: [1, 3]`; for one value use `vars`");
            reporter.reject(Rule::BadAxis, &node.range, message, Some(&help));
            continue;
        };
        if items.is_empty() {
            let message = format!("matrix axis `{name}` is empty");
            let help = "add at least one value: an empty axis generates no scenarios";
            reporter.reject(Rule::BadAxis, &key.range, &message, Some(help));
        }
        let values: Vec<_> = items.iter().filter_map(|item| read_literal(item, reporter)).collect();
        check_slugs(&values, reporter);
        axes.push(Variable { name, key_range: key.range.clone(), values });
    }
    axes
}

/// Each value of an axis must give its scenario a distinct id.
fn check_slugs(values: &[Literal], reporter: &mut Reporter<'_>) {
    let mut values_by_slug: BTreeMap<String, &str> = BTreeMap::new();
    for Literal { text, range } in values {
        let slug = slug(text);
        if slug.is_empty() {
            let message = format!("`{text}` has no alphanumeric characters to use in an id");
            reporter.reject(Rule::BadAxis, range, &message, None);
        } else if let Some(earlier) = values_by_slug.get(&slug) {
            if earlier == text {
                let message = format!("duplicate value `{text}`");
                reporter.reject(Rule::DuplicateItem, range, &message, None);
            } else {
                let message = format!("`{text}` and `{earlier}` generate the same id");
                reporter.reject(Rule::DuplicateName, range, &message, None);
            }
        }
        values_by_slug.entry(slug).or_insert(text);
    }
}

/// The key, name and value of each entry under `vars` or `matrix`. Rejects invalid names.
fn declarations<'n>(
    parent: &'n Node,
    section: &str,
    reporter: &mut Reporter<'_>,
) -> Vec<(&'n Node, String, &'n Node)> {
    let Some((section_key, mapping)) = parent.entry(section) else { return Vec::new() };
    if mapping.entries().is_empty() {
        let message = format!("`{section}` has no entries");
        let help = format!("write `{section}: {{name: …}}`, or remove the key");
        reporter.reject(Rule::EmptyVars, &section_key.range, &message, Some(&help));
    }
    let mut declarations = Vec::new();
    for (key, value) in mapping.entries() {
        let name = key.scalar().unwrap_or_default();
        if is_variable_name(name) {
            declarations.push((key, name.to_owned(), value));
        } else {
            let message = format!("invalid variable name `{name}`");
            let help = "start with a-z, then use alphanumeric characters, `-` or `_`";
            reporter.reject(Rule::BadVariable, &key.range, &message, Some(help));
        }
    }
    declarations
}

fn is_variable_name(name: &str) -> bool {
    is_id(&name.replace('_', "-"))
}

/// Reads a scalar exactly as written, so that `4.10` does not become 4.1.
fn read_literal(node: &Node, reporter: &mut Reporter<'_>) -> Option<Literal> {
    let written = reporter.file.text.get(node.range.clone())?;
    let text = match &node.content {
        Content::Scalar(_, ScalarStyle::Plain { .. }) => written,
        Content::Scalar(text, _) => text,
        _ => {
            let message = "expected a literal string or number";
            reporter.reject(Rule::BadValue, &node.range, message, None);
            return None;
        }
    };
    let message = if text.contains(char::is_control) {
        "a variable value must be a single line"
    } else if text.is_empty() || matches!(text, "~" | "null") {
        "the variable has no value"
    } else if text.trim() != text {
        "a variable value cannot start or end with whitespace"
    } else if text.chars().count() > MAX_VALUE_CHARS {
        "the variable value is longer than 200 characters"
    } else if written.contains("${") || text.contains("${") {
        "a variable value cannot refer to another variable"
    } else {
        return Some(Literal { text: text.to_owned(), range: node.range.clone() });
    };
    reporter.reject(Rule::BadValue, &node.range, message, None);
    None
}

/// Reads a scenario, and adds the file variables that it uses to `used_file_variables`.
pub(super) fn read_scenario<'v>(
    node: &Node,
    index: usize,
    file_variables: &'v [Variable],
    used_file_variables: &mut BTreeSet<&'v str>,
    matrix_total: &mut MatrixTotal,
    reporter: &mut Reporter<'_>,
) -> ScenarioTemplate {
    let earlier_rejections = reporter.rejections;
    let locals = read_variables(node, reporter);
    let axes = read_axes(node, reporter);
    reject_shadowed_axes(&locals, &axes, reporter);
    let mut placeholders = Vec::new();
    for (key, value) in node.entries() {
        reject_placeholder_in_key(key, reporter);
        if !matches!(key.scalar(), Some("vars" | "matrix")) {
            collect_placeholders(value, &mut placeholders, reporter);
        }
    }
    placeholders.sort_by_key(|placeholder| placeholder.range.start);

    let is_shadowed = |name: &str| locals.iter().chain(&axes).any(|local| local.name == name);
    let mut inherited: Vec<&Variable> =
        file_variables.iter().filter(|variable| !is_shadowed(&variable.name)).collect();
    let in_scope = locals.iter().chain(&axes).chain(inherited.iter().copied());
    let known_names: Vec<&str> = in_scope.map(|variable| variable.name.as_str()).collect();
    reject_undefined(&placeholders, &known_names, reporter);

    let used_names: BTreeSet<&str> =
        placeholders.iter().filter_map(|placeholder| placeholder.name.as_deref()).collect();
    inherited.retain(|variable| used_names.contains(variable.name.as_str()));
    used_file_variables.extend(inherited.iter().map(|variable| variable.name.as_str()));
    // A rejected name may be a misspelling of one that looks unused.
    if reporter.rejections == earlier_rejections {
        report_unused(&locals, &used_names, "variable", reporter);
        report_unused(&axes, &used_names, "axis", reporter);
    }

    let mut fixed_values = BTreeMap::new();
    for variable in locals.iter().chain(inherited) {
        let Some(value) = variable.values.first() else { continue };
        fixed_values.insert(variable.name.clone(), value.text.clone());
    }
    let matrix_key = node.entry("matrix").map(|(key, _)| key.range.clone());
    // The axes before an empty one are expanded too.
    let copies = axes.iter().map(|axis| axis.values.len().max(1)).fold(1, usize::saturating_mul);
    let rows = if copies == 1 || matrix_total.try_add(node, copies) {
        cartesian_product(&axes)
    } else {
        reject_large_matrix(matrix_key.as_ref().unwrap_or(&node.range), copies, reporter);
        Vec::new()
    };
    let combinations: Vec<Combination> =
        rows.into_iter().map(|row| combination(index, row, &fixed_values)).collect();
    reject_long_id(node, &combinations, reporter);
    ScenarioTemplate { range: node.range.clone(), combinations, placeholders, matrix_key }
}

fn reject_large_matrix(range: &Range<usize>, copies: usize, reporter: &mut Reporter<'_>) {
    let message = format!("the document is too large with these {copies} combinations");
    let help = format!(
        "use fewer values, or several files: the limit is {MAX_NODES} YAML nodes and \
         {MAX_EXPANDED_BYTES} bytes"
    );
    reporter.reject(Rule::TooManyCombinations, range, &message, Some(&help));
}

fn reject_shadowed_axes(locals: &[Variable], axes: &[Variable], reporter: &mut Reporter<'_>) {
    for axis in axes.iter().filter(|axis| locals.iter().any(|local| local.name == axis.name)) {
        let message = format!("`{}` is both a matrix axis and a variable", axis.name);
        let help = "rename one of them";
        reporter.reject(Rule::ShadowedVariable, &axis.key_range, &message, Some(help));
    }
}

fn reject_undefined(placeholders: &[Placeholder], known: &[&str], reporter: &mut Reporter<'_>) {
    for placeholder in placeholders {
        let Some(name) = placeholder.name.as_deref() else { continue };
        if !known.contains(&name) {
            let message = format!("undefined variable `{name}`");
            let help = suggest(name, known.iter().copied());
            let help = help.as_deref().unwrap_or("declare it under `vars`, or escape it as `$${`");
            reporter.reject(Rule::UnknownVariable, &placeholder.range, &message, Some(help));
        }
    }
}

/// An unused variable misleads, because changing its value has no effect.
pub(super) fn report_unused(
    variables: &[Variable],
    used_names: &BTreeSet<&str>,
    noun: &str,
    reporter: &mut Reporter<'_>,
) {
    for Variable { name, key_range, .. } in variables {
        if !used_names.contains(name.as_str()) {
            let message = format!("unused {noun} `{name}`");
            let help = format!("use it as `${{{name}}}`, or remove it");
            reporter.report(Rule::UnusedVariable, key_range, &message, Some(&help));
        }
    }
}

/// Every choice of one value per axis. The last axis varies first.
fn cartesian_product(axes: &[Variable]) -> Vec<Vec<(String, String)>> {
    let mut rows: Vec<Vec<(String, String)>> = vec![Vec::new()];
    for axis in axes {
        for prefix in std::mem::take(&mut rows) {
            for value in &axis.values {
                let mut row = prefix.clone();
                row.push((axis.name.clone(), value.text.clone()));
                rows.push(row);
            }
        }
    }
    rows
}

fn combination(
    scenario_index: usize,
    axes: Vec<(String, String)>,
    fixed_values: &BTreeMap<String, String>,
) -> Combination {
    let id_part = |(name, value): &(String, String)| format!("-{}-{}", slug(name), slug(value));
    let id_suffix = axes.iter().map(id_part).collect();
    let mut values = fixed_values.clone();
    values.extend(axes.iter().cloned());
    Combination { scenario_index, id_suffix, axes, values }
}

/// Converts a text to a part of an id.
fn slug(text: &str) -> String {
    let id_char = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let dashed: String = text.chars().map(id_char).collect();
    dashed.split('-').filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-")
}

/// Checks only the longest generated id, so that a scenario gets one problem.
fn reject_long_id(scenario: &Node, combinations: &[Combination], reporter: &mut Reporter<'_>) {
    let Some(id_node) = scenario.get("id") else { return };
    let Some(id) = id_node.scalar().filter(|id| is_scenario_id(id)) else { return };
    let suffixes = combinations.iter().map(|combination| &combination.id_suffix);
    let Some(suffix) = suffixes.max_by_key(|suffix| suffix.len()) else { return };
    let generated_id = format!("{id}{suffix}");
    if !is_scenario_id(&generated_id) {
        let message = format!("the generated id `{generated_id}` is too long");
        reporter.reject(Rule::BadName, &id_node.range, &message, Some(SCENARIO_ID_HELP));
    }
}

fn reject_placeholder_in_key(key: &Node, reporter: &mut Reporter<'_>) {
    if reporter.file.text.get(key.range.clone()).is_some_and(|text| text.contains("${")) {
        reporter.reject(Rule::MisplacedVariable, &key.range, "keys cannot contain variables", None);
    }
}

/// Rejects every placeholder in a node that is outside the scenarios.
pub(super) fn reject_placeholders(node: &Node, reporter: &mut Reporter<'_>) {
    let mut placeholders = Vec::new();
    collect_placeholders(node, &mut placeholders, reporter);
    for placeholder in placeholders {
        let message = "variables are substituted only inside scenarios";
        let help = "use a literal value, or move this key into the scenario";
        reporter.reject(Rule::MisplacedVariable, &placeholder.range, message, Some(help));
    }
}

fn collect_placeholders(
    node: &Node,
    placeholders: &mut Vec<Placeholder>,
    reporter: &mut Reporter<'_>,
) {
    match &node.content {
        Content::Map(_, entries) => {
            for (key, value) in entries {
                reject_placeholder_in_key(key, reporter);
                collect_placeholders(value, placeholders, reporter);
            }
        }
        Content::List(_, items) => {
            items.iter().for_each(|item| collect_placeholders(item, placeholders, reporter));
        }
        Content::Scalar(_, style) => placeholders.extend(scan_scalar(node, *style, reporter)),
        Content::Alias => {}
    }
}

fn scan_scalar(node: &Node, style: ScalarStyle, reporter: &mut Reporter<'_>) -> Vec<Placeholder> {
    let file = reporter.file;
    let text = file.text.get(node.range.clone()).unwrap_or_default();
    let mut placeholders = Vec::new();
    let mut cursor = 0;
    while let Some(distance) = text[cursor..].find('$') {
        let dollar = cursor + distance;
        let start = node.range.start + dollar;
        if text[dollar..].starts_with("$${") {
            placeholders.push(Placeholder { range: start..start + 3, name: None, style });
            cursor = dollar + 3;
        } else if let Some(inside) = text[dollar..].strip_prefix("${") {
            let length = inside.find(|c: char| !is_name_char(c)).unwrap_or(inside.len());
            let name = &inside[..length];
            let name_end = start + 2 + length;
            if inside[length..].starts_with('}') && is_variable_name(name) {
                let name = Some(name.to_owned());
                placeholders.push(Placeholder { range: start..name_end + 1, name, style });
            } else {
                let reference = inside.split(['\n', ',', '{']).next().unwrap_or_default();
                let range = start..reference.find('}').map_or(name_end, |close| start + 3 + close);
                let message = "invalid variable reference";
                let help = "write `${name}` for a variable, or `$${` for a literal `${`";
                reporter.reject(Rule::BadVariable, &range, message, Some(help));
            }
            cursor = dollar + 2 + length;
        } else {
            cursor = dollar + 1;
        }
    }
    placeholders
}

impl Placeholder {
    /// The value, escaped for the surrounding scalar. `None` if the scalar needs quotes, because
    /// the value could otherwise change the structure of the file.
    pub(super) fn replacement(&self, combination: &Combination) -> Option<String> {
        let value = match &self.name {
            Some(name) => combination.values.get(name)?,
            None => "${",
        };
        match self.style {
            ScalarStyle::SingleQuoted { .. } => Some(value.replace('\'', "''")),
            ScalarStyle::DoubleQuoted { .. } => {
                Some(value.replace('\\', "\\\\").replace('"', "\\\""))
            }
            ScalarStyle::Literal { .. } | ScalarStyle::Folded { .. } => Some(value.to_owned()),
            _ => is_safe_unquoted(value).then(|| value.to_owned()),
        }
    }

    pub(super) fn reject_unquoted(&self, combination: &Combination, reporter: &mut Reporter<'_>) {
        let value = self.name.as_ref().and_then(|name| combination.values.get(name));
        let value = value.map_or("${", String::as_str);
        let message = format!("`{value}` is not a valid unquoted string or number here");
        let help = "enclose the whole string in double quotes";
        reporter.reject(Rule::UnquotedValue, &self.range, &message, Some(help));
    }
}

/// Whether YAML reads a value literally in any unquoted scalar, alone or as a part of it.
fn is_safe_unquoted(value: &str) -> bool {
    let is_safe = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '/' | '+' | ' ');
    let after_sign = value.strip_prefix(['-', '+', '.', '/']).unwrap_or(value);
    after_sign.starts_with(char::is_alphanumeric)
        && value.chars().all(is_safe)
        && !is_ambiguous_number(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slugs_have_only_letters_digits_and_single_dashes() {
        for (text, expected) in
            [("key_shared", "key-shared"), ("4.10", "4-10"), ("-5", "5"), ("Ä b", "b"), ("+", "")]
        {
            assert_eq!(slug(text), expected, "{text}");
        }
    }

    #[test]
    fn values_with_yaml_syntax_need_quotes() {
        for value in ["1", "-1", "1.5", "key_shared", "a b", "a/b", "ä"] {
            assert!(is_safe_unquoted(value), "{value}");
        }
        for value in
            ["", "- a", "a: b", "a #b", "1, 2", "[1", "&a", "*a", "a:", "'a", "-", "|", "0x6"]
        {
            assert!(!is_safe_unquoted(value), "{value}");
        }
    }
}
