//! A YAML file as an untyped tree that keeps the position of every key and value. Validation uses
//! it to report a problem at a path such as `scenarios[0].id`.

mod enclosing;
mod normalize;
mod render;
mod spelling;
mod split;
mod untyped;

use std::cmp::Ordering;
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub(in crate::suite) use enclosing::{Enclosing, Entry, IncompleteMapping};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Spanned;
pub(crate) use untyped::YamlValue;

use crate::suite::loading::expand::MappedText;
use crate::suite::loading::parse;
use crate::suite::loading::problem::{MAX_PROBLEMS, Problem, ProblemDetails, too_many_problems};
use crate::suite::validation::rule::Rule;

/// The text of a YAML file, with the position of every key and value.
#[derive(Debug, Clone)]
pub struct SourceFile {
    /// The path that problems show, as the user gave it.
    pub display: String,
    /// The name in the suite hash: the path below the given directory, separated by `/`.
    pub relative: String,
    pub text: String,
    /// The text that was parsed. All ranges in `tree` refer to it.
    mapped: MappedText,
    tree: Node,
    /// Whether the tree has spellings or defaults that the parsed text lacks.
    is_rewritten: bool,
    /// A built-in file that is used with the user's pins, and that the user cannot edit.
    pub(crate) is_built_in: bool,
    /// The file may refer to scenarios that were not parsed, and is known to do so correctly.
    pub(in crate::suite) has_skipped_suites: bool,
}

#[derive(Debug, Clone)]
struct Node {
    /// The range of its definition.
    span: Range<usize>,
    /// The position of the alias or merge key that refers to the definition.
    alias_offset: Option<usize>,
    shape: Shape,
    /// The scalar differs from the text at `span`.
    is_respelled: bool,
    /// The author omitted it, and `span` is the nearest key.
    is_default: bool,
}

#[derive(Debug, Clone)]
enum Shape {
    Map(Vec<(Spanned<String>, Node)>),
    List(Vec<Node>),
    Scalar(String),
}

/// The keys and list indexes that lead from the root of a document to a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct YamlPath(Vec<Step>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    /// The value under a key.
    Key(String),
    Item(usize),
    /// The key itself. Always the last step.
    Name(String),
}

impl YamlPath {
    /// The path of the value under a key.
    pub fn key(&self, key: &str) -> Self {
        self.join(Step::Key(key.to_owned()))
    }

    /// The path of a list item, counted from 0.
    pub(crate) fn item(&self, index: usize) -> Self {
        self.join(Step::Item(index))
    }

    /// The path of a key itself, instead of its value.
    pub(crate) fn key_itself(&self, key: &str) -> Self {
        self.join(Step::Name(key.to_owned()))
    }

    fn join(&self, step: Step) -> Self {
        let mut steps = self.0.clone();
        steps.push(step);
        Self(steps)
    }
}

/// One step of the path that a visitor receives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum YamlStep<'a> {
    Key(&'a str),
    Item(usize),
    /// A scalar value. Always the last step.
    Word(&'a str),
}

impl SourceFile {
    /// Parses a text without expanding it.
    ///
    /// # Errors
    /// If the text is invalid YAML, has a duplicate key, or exceeds the parser's limits.
    pub fn new(display: String, relative: String, text: String) -> Result<Self, Problem> {
        let mapped = MappedText::unchanged(&display, &text);
        Self::from_mapped(mapped, display, relative, text)
    }

    /// Parses `mapped`, which was derived from the file's `text`.
    pub(in crate::suite) fn from_mapped(
        mapped: MappedText,
        display: String,
        relative: String,
        text: String,
    ) -> Result<Self, Problem> {
        // Each node has a dozen numbers for its positions, which `from_yaml` would pass through
        // virtual calls one by one. That is worth a second copy of the parser.
        let tree: Node = serde_saphyr::from_str_with_options(mapped.text(), parse::options())
            .map_err(|error| parse::to_problem(&mapped, &error))?;
        Ok(Self {
            display,
            relative,
            text,
            mapped,
            tree,
            is_rewritten: false,
            is_built_in: false,
            has_skipped_suites: false,
        })
    }

    /// Resolves a path that the file gives relative to itself.
    pub(crate) fn path_beside(&self, file: &str) -> PathBuf {
        Path::new(&self.display).with_file_name(file)
    }

    pub(in crate::suite) fn mapped(&self) -> &MappedText {
        &self.mapped
    }

    /// The text that was parsed, with includes and variables expanded.
    pub fn expanded_text(&self) -> &str {
        self.mapped.text()
    }

    pub fn problem(&self, rule: Rule, path: &YamlPath, message: impl Into<String>) -> Problem {
        self.problem_with_details(rule, path, ProblemDetails::new(message))
    }

    pub(crate) fn problem_with_help(
        &self,
        rule: Rule,
        path: &YamlPath,
        message: impl Into<String>,
        help: Option<String>,
    ) -> Problem {
        self.problem_with_details(rule, path, ProblemDetails::new(message).help(help))
    }

    /// Adds to the `problems` of this file. Locating one takes time, so those beyond the limit are
    /// replaced by a single notice.
    pub(in crate::suite) fn report(
        &self,
        rule: Rule,
        path: &YamlPath,
        details: ProblemDetails,
        problems: &mut Vec<Problem>,
    ) {
        match problems.len().cmp(&MAX_PROBLEMS) {
            Ordering::Less => problems.push(self.problem_with_details(rule, path, details)),
            Ordering::Equal => {
                problems.push(self.problem(Rule::TooLarge, path, too_many_problems()))
            }
            Ordering::Greater => {}
        }
    }

    pub(crate) fn problem_with_details(
        &self,
        rule: Rule,
        path: &YamlPath,
        details: ProblemDetails,
    ) -> Problem {
        let (range, alias_offset) = self.locate(path);
        let problem = self.mapped.problem(rule, range, alias_offset, details);
        match self.default_note(path) {
            Some(note) => problem.with_note(&note),
            None => problem,
        }
    }

    /// The `file:line` of a path.
    pub(crate) fn file_and_line(&self, path: &YamlPath) -> String {
        self.mapped.file_and_line(self.locate(path).0.start).unwrap_or_default()
    }

    /// A problem for each key or value with an unprintable character, up to `MAX_PROBLEMS`.
    pub(crate) fn unprintable_problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        self.tree.visit_strings(false, &mut |text, range, is_message| {
            if problems.len() >= MAX_PROBLEMS {
                return;
            }
            // A message can have any character, if the file shows it as an escape.
            let written = self.mapped.text().get(range.clone()).unwrap_or_default();
            let is_hidden = |c: &char| is_unprintable(*c) && (!is_message || written.contains(*c));
            if let Some(character) = text.chars().find(is_hidden) {
                let escaped = character.escape_unicode();
                let details = ProblemDetails::new(format!("unprintable character {escaped}"));
                let range = trim_range(self.mapped.text(), range);
                problems.push(self.mapped.problem(Rule::Unprintable, range, None, details));
            }
        });
        problems
    }

    /// The scalar at a path.
    pub(crate) fn scalar(&self, path: &YamlPath) -> Option<&str> {
        let mut node = &self.tree;
        for step in &path.0 {
            node = node.child(step)?.1;
        }
        match &node.shape {
            Shape::Scalar(text) => Some(text),
            Shape::Map(_) | Shape::List(_) => None,
        }
    }

    /// Visits every key and scalar with its path, which ends in that key or scalar, and its range
    /// in the expanded text. The range of a key includes its value.
    pub fn visit<'a>(&'a self, visit: &mut impl FnMut(&[YamlStep<'a>], Range<usize>)) {
        self.tree.visit(&mut Vec::new(), visit);
    }

    /// The token to underline for a path, and the offset of an alias that refers to it. A
    /// collection is shown at its key, and a missing node at its nearest ancestor.
    fn locate(&self, path: &YamlPath) -> (Range<usize>, Option<usize>) {
        let text = self.mapped.text();
        let mut node = &self.tree;
        let mut nearest = (node.first_token(text), node.alias_offset);
        for step in &path.0 {
            let Some((key, child)) = node.child(step) else { return nearest };
            nearest = match (step, key, &child.shape) {
                (Step::Name(_), Some(key), _) => return (span(key.defined), alias_offset(key)),
                (_, _, Shape::Scalar(_)) | (_, None, _) => {
                    (child.first_token(text), child.alias_offset)
                }
                (_, Some(key), _) => (span(key.defined), alias_offset(key)),
            };
            node = child;
        }
        nearest
    }
}

impl Node {
    /// The end of its last descendant. The span of a block collection covers only its start.
    fn end(&self) -> usize {
        let children_end = match &self.shape {
            Shape::Map(entries) => entries.iter().map(|(_, node)| node.end()).max(),
            Shape::List(items) => items.iter().map(Node::end).max(),
            Shape::Scalar(_) => None,
        };
        children_end.unwrap_or_default().max(self.span.end)
    }

    fn visit<'a>(
        &'a self,
        path: &mut Vec<YamlStep<'a>>,
        visit: &mut impl FnMut(&[YamlStep<'a>], Range<usize>),
    ) {
        match &self.shape {
            Shape::Map(entries) => {
                for (key, node) in entries.iter().filter(|(_, node)| !node.is_default) {
                    path.push(YamlStep::Key(&key.value));
                    let key_range = span(key.defined);
                    visit(path, key_range.start..node.end().max(key_range.end));
                    node.visit(path, visit);
                    path.pop();
                }
            }
            Shape::List(items) => {
                for (index, node) in items.iter().enumerate() {
                    path.push(YamlStep::Item(index));
                    node.visit(path, visit);
                    path.pop();
                }
            }
            Shape::Scalar(text) => {
                path.push(YamlStep::Word(text));
                visit(path, self.span.clone());
                path.pop();
            }
        }
    }

    /// `is_message` is whether this node is a part of the messages of a `program`.
    fn visit_strings(&self, is_message: bool, visit: &mut impl FnMut(&str, Range<usize>, bool)) {
        match &self.shape {
            Shape::Map(entries) => {
                for (key, node) in entries {
                    visit(&key.value, span(key.defined), is_message);
                    let has_messages =
                        matches!(key.value.as_str(), "message" | "poison" | "samples");
                    node.visit_strings(is_message || has_messages, visit);
                }
            }
            Shape::List(items) => {
                items.iter().for_each(|item| item.visit_strings(is_message, visit))
            }
            Shape::Scalar(text) => visit(text, self.span.clone(), is_message),
        }
    }

    /// The node that a step leads to, with its key if this node is a mapping.
    fn child(&self, step: &Step) -> Option<(Option<&Spanned<String>>, &Node)> {
        match (&self.shape, step) {
            (Shape::Map(entries), Step::Key(name) | Step::Name(name)) => {
                let (key, node) = entries.iter().find(|(key, _)| key.value == *name)?;
                Some((Some(key), node))
            }
            (Shape::List(items), Step::Item(index)) => Some((None, items.get(*index)?)),
            _ => None,
        }
    }

    fn first_token(&self, text: &str) -> Range<usize> {
        match &self.shape {
            Shape::Map(entries) => {
                entries.first().map_or(self.span.clone(), |(key, _)| span(key.defined))
            }
            Shape::List(items) => {
                items.first().map_or(self.span.clone(), |item| item.first_token(text))
            }
            Shape::Scalar(_) => trim_range(text, self.span.clone()),
        }
    }
}

/// Control characters and bidirectional overrides can disguise a text in a terminal or a review.
pub(in crate::suite) fn is_unprintable(c: char) -> bool {
    let is_layout = matches!(c, '\n' | '\t');
    let changes_direction = matches!(c, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}');
    changes_direction || c.is_control() && !is_layout
}

/// The byte range of a location. Nodes that were parsed from a string always have one.
pub(in crate::suite) fn span(location: serde_saphyr::Location) -> Range<usize> {
    let bytes = |n: Option<u64>| n.and_then(|n| usize::try_from(n).ok()).unwrap_or_default();
    let start = bytes(location.span().byte_offset());
    start..start + bytes(location.span().byte_len())
}

/// The position of the alias or merge key through which a value was reached.
fn alias_offset<T>(spanned: &Spanned<T>) -> Option<usize> {
    (spanned.referenced != spanned.defined).then(|| span(spanned.referenced).start)
}

/// Removes trailing whitespace, because a block scalar's range reaches into the next line.
fn trim_range(text: &str, range: Range<usize>) -> Range<usize> {
    match text.get(range.clone()) {
        Some(part) => range.start..range.start + part.trim_end().len(),
        None => range,
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<Shape>::deserialize(deserializer)?;
        Ok(Self {
            span: span(spanned.defined),
            alias_offset: alias_offset(&spanned),
            shape: spanned.value,
            is_respelled: false,
            is_default: false,
        })
    }
}

impl<'de> Deserialize<'de> for Shape {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ShapeVisitor)
    }
}

struct ShapeVisitor;

impl<'de> Visitor<'de> for ShapeVisitor {
    type Value = Shape;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping, a list or a scalar")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Shape, E> {
        Ok(Shape::Scalar(value.to_string()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Shape, E> {
        Ok(Shape::Scalar(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Shape, E> {
        Ok(Shape::Scalar(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Shape, E> {
        Ok(Shape::Scalar(value.to_string()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Shape, E> {
        Ok(Shape::Scalar(value.to_owned()))
    }

    fn visit_unit<E>(self) -> Result<Shape, E> {
        Ok(Shape::Scalar(String::new()))
    }

    fn visit_none<E>(self) -> Result<Shape, E> {
        Ok(Shape::Scalar(String::new()))
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Shape, D::Error> {
        Shape::deserialize(deserializer)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Shape, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(Shape::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Shape, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Shape::Map(entries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "kind: suite\nlist:\n  - id: ä-1\n    flow: {kill: {worker: \"c\", n: 7}}\n\
                        empty: []\n";

    fn token_at(path: &YamlPath) -> &'static str {
        let source = SourceFile::new("f".into(), "f".into(), TEXT.into()).unwrap();
        &TEXT[source.locate(path).0]
    }

    #[test]
    fn paths_lead_to_tokens() {
        let root = YamlPath::default();
        let item = root.key("list").item(0);
        assert_eq!(token_at(&root.key("kind")), "suite");
        assert_eq!(token_at(&root.key_itself("kind")), "kind");
        assert_eq!(token_at(&item.key("id")), "ä-1");
        assert_eq!(token_at(&item.key("flow").key("kill").key("worker")), "\"c\"");
        assert_eq!(token_at(&item.key("flow").key("kill").key("n")), "7");
        assert_eq!(token_at(&item.key("flow").key("kill")), "kill");
    }

    #[test]
    fn missing_node_is_shown_at_its_nearest_ancestor() {
        let root = YamlPath::default();
        assert_eq!(token_at(&root.key("nothing").key("at all")), "kind");
        assert_eq!(token_at(&root.key("list").item(7)), "list");
        assert_eq!(token_at(&root.key("list").item(0)), "id");
    }

    #[test]
    fn duplicate_key_is_reported_with_its_position() {
        let problem = SourceFile::new("f".into(), "f".into(), "a: 1\na: 2\n".into()).unwrap_err();
        assert_eq!((problem.line, problem.column), (2, 1), "{problem}");
    }
}
