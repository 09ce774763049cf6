//! Expands a suite file's includes, variables and matrices into plain YAML for the strict parser.
//! The expansion works on text and keeps a source map, so problems point to the author's files.

mod ambiguity;
mod include;
mod outline;
mod source_map;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use granit_parser::StructureStyle;
pub(crate) use include::FragmentsFile;
use include::IncludedFile;
pub(in crate::suite) use include::{FileLocation, IncludeCache};
use outline::{Content, Node, Outline};
pub(in crate::suite) use source_map::{MappedText, TokenMapping};
use source_map::{Origin, OriginalFile};
use variables::{Placeholder, ScenarioTemplate};

use crate::suite::loading::problem::{MAX_PROBLEMS, Problem, too_many_problems};
use crate::suite::validation::rule::Rule;

pub(in crate::suite) const MAX_EXPANDED_BYTES: usize = 4 * 1024 * 1024;

/// The variable values of one scenario that was generated from a scenario in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Combination {
    /// The index of the original scenario in its file.
    pub(in crate::suite) scenario_index: usize,
    /// The text that the axes append to the scenario's id.
    pub(super) id_suffix: String,
    /// The matrix axes in file order, with their values.
    axes: Vec<(String, String)>,
    /// Every variable and axis that the scenario uses, with its value.
    pub values: BTreeMap<String, String>,
}

impl Combination {
    /// The axes as shown in a problem's note: `partitions: 1, type: shared`.
    pub(in crate::suite) fn axes_text(&self) -> String {
        let axes = self.axes.iter().map(|(name, value)| format!("{name}: {value}"));
        axes.collect::<Vec<_>>().join(", ")
    }
}

#[derive(Debug)]
pub(in crate::suite) struct ExpandedSuite {
    pub(in crate::suite) mapped: MappedText,
    /// One for each scenario of the expanded text. `None` if that scenario has no variables.
    pub(in crate::suite) combinations: Vec<Option<Combination>>,
}

/// A YAML document before expansion.
#[derive(Debug)]
pub(in crate::suite) struct RawDocument {
    file: Arc<OriginalFile>,
    outline: Outline,
}

impl RawDocument {
    /// Returns `None` for invalid or oversized YAML. The strict parser then reports the reason.
    pub(in crate::suite) fn parse(display: &str, text: &str) -> Option<Self> {
        let outline = outline::parse(&outline::mask_variables(text))?;
        Some(Self { file: Arc::new(OriginalFile::new(display, text)), outline })
    }

    /// Whether the document has this `kind`, in any letter case.
    pub(in crate::suite) fn is_kind(&self, kind: &str) -> bool {
        let declared = self.outline.root.get("kind").and_then(Node::scalar);
        declared.is_some_and(|declared| declared.eq_ignore_ascii_case(kind))
    }
}

/// Prepares a text that cannot be expanded for the strict parser, by masking its variables.
pub(in crate::suite) fn unexpanded(display: &str, text: &str) -> MappedText {
    MappedText::masked(display, text, outline::mask_variables(text))
}

/// Collects the problems of one file during expansion.
struct Reporter<'a> {
    file: &'a Arc<OriginalFile>,
    problems: &'a mut Vec<Problem>,
    /// The number of problems that prevent expansion.
    rejections: usize,
    /// The number of problems, including those omitted beyond `MAX_PROBLEMS`.
    reported: usize,
}

impl<'a> Reporter<'a> {
    fn new(file: &'a Arc<OriginalFile>, problems: &'a mut Vec<Problem>) -> Self {
        Self { file, problems, rejections: 0, reported: 0 }
    }

    /// Reports a problem that prevents expansion.
    fn reject(&mut self, rule: Rule, range: &Range<usize>, message: &str, help: Option<&str>) {
        self.rejections += 1;
        self.report(rule, range, message, help);
    }

    fn report(&mut self, rule: Rule, range: &Range<usize>, message: &str, help: Option<&str>) {
        if self.reported < MAX_PROBLEMS {
            self.problems.push(self.file.problem(rule, range, message, help));
        } else if self.reported == MAX_PROBLEMS {
            let message = too_many_problems();
            self.problems.push(self.file.problem(Rule::TooLarge, range, &message, None));
        }
        self.reported += 1;
    }
}

/// Returns `None` if a problem prevents the expansion.
pub(in crate::suite) fn expand_suite(
    document: &RawDocument,
    location: &FileLocation,
    cache: &mut IncludeCache,
    problems: &mut Vec<Problem>,
) -> Option<ExpandedSuite> {
    let RawDocument { file, outline } = document;
    let included = include::load_includes(document, location, cache, problems);
    let mut reporter = Reporter::new(file, problems);

    let file_variables = variables::read_variables(&outline.root, &mut reporter);
    let scenario_list = outline.root.get("scenarios");
    let scenarios = scenario_list.and_then(Node::items).unwrap_or_default();
    let mut used_names = BTreeSet::new();
    let mut matrix_total = variables::MatrixTotal::default();
    let mut templates = Vec::new();
    for (index, node) in scenarios.iter().enumerate() {
        let template = variables::read_scenario(
            node,
            index,
            &file_variables,
            &mut used_names,
            &mut matrix_total,
            &mut reporter,
        );
        templates.push(template);
    }
    if reporter.rejections == 0 {
        variables::report_unused(&file_variables, &used_names, "variable", &mut reporter);
    }
    for (key, value) in outline.root.entries() {
        if !matches!(key.scalar(), Some("scenarios" | "vars")) {
            variables::reject_placeholders(value, &mut reporter);
        }
    }

    let is_block_list = scenario_list
        .is_some_and(|list| matches!(list.content, Content::List(StructureStyle::Block, _)));
    let mut separators = Vec::new();
    for template in &templates {
        separators.push(copy_separator(template, is_block_list, &mut reporter));
    }
    reject_aliases_into_matrices(outline, &templates, &mut reporter);
    if reporter.rejections > 0 {
        return None;
    }

    let mut writer = Writer { mapped: MappedText::new(), cursor: 0, reporter };
    writer.write_includes(document, &included?);
    let mut combinations = Vec::new();
    for (template, separator) in templates.into_iter().zip(separators) {
        writer.write_scenario(&template, &separator);
        let generated = template.combinations;
        let has_variables = generated.iter().any(|combination| !combination.values.is_empty());
        for combination in generated {
            combinations.push(has_variables.then_some(combination));
        }
    }
    let Writer { mut mapped, cursor, reporter } = writer;
    mapped.push_verbatim(file, cursor..file.text.len());
    (reporter.rejections == 0).then_some(ExpandedSuite { mapped, combinations })
}

/// The text between the copies of a matrix scenario: a line break, the indentation and a dash.
fn copy_separator(
    template: &ScenarioTemplate,
    is_block_list: bool,
    reporter: &mut Reporter<'_>,
) -> String {
    let Some(matrix_key) = &template.matrix_key else { return String::new() };
    let file = reporter.file;
    let before = &file.text[..template.range.start];
    let Some(dash) = trailing_dash(before).filter(|_| is_block_list) else {
        let message = "a scenario with a matrix must start with a dash followed by its first key";
        let help = "write the scenario as a block list item: `- id: …`";
        reporter.reject(Rule::MisplacedMatrix, matrix_key, message, Some(help));
        return String::new();
    };
    let line_start = before[..dash].rfind('\n').map_or(0, |newline| newline + 1);
    let indent = before[line_start..dash].chars().count();
    format!("\n{}{}", " ".repeat(indent), &before[dash..])
}

/// The position of the dash that ends a text, ignoring comments and empty lines.
fn trailing_dash(text: &str) -> Option<usize> {
    let mut start = text.len();
    for line in text.split_inclusive('\n').rev() {
        start -= line.len();
        let code = line.split('#').next().unwrap_or_default().trim_end();
        if !code.is_empty() {
            return code.strip_suffix('-').map(|indent| start + indent.len());
        }
    }
    None
}

/// An anchor in a matrix scenario exists once per copy, so an alias from outside is ambiguous.
fn reject_aliases_into_matrices(
    outline: &Outline,
    templates: &[ScenarioTemplate],
    reporter: &mut Reporter<'_>,
) {
    for alias in &outline.aliases {
        let Some(anchor) = &alias.anchor else { continue };
        let points_into_matrix = templates.iter().any(|template| {
            template.matrix_key.is_some()
                && template.range.contains(&anchor.start)
                && !template.range.contains(&alias.name.range.start)
        });
        if points_into_matrix {
            let message =
                format!("anchor `{}` is inside a scenario with a matrix", alias.name.text);
            let help = "move it into a fragment: its value can differ in each combination";
            reporter.reject(Rule::AliasIntoMatrix, &alias.name.range, &message, Some(help));
        }
    }
}

/// Writes the expanded text in one pass over the file.
struct Writer<'a> {
    mapped: MappedText,
    /// The offset up to which the file has been written.
    cursor: usize,
    reporter: Reporter<'a>,
}

impl Writer<'_> {
    /// Copies the file up to `include:`, then writes the included files in place of their paths.
    fn write_includes(&mut self, document: &RawDocument, included: &[Arc<IncludedFile>]) {
        let Some(path_list) = include::path_list_range(document) else { return };
        self.mapped.push_verbatim(self.reporter.file, self.cursor..path_list.start);
        include::write_files(included, &mut self.mapped, document);
        if self.mapped.text().len() > MAX_EXPANDED_BYTES
            && let Some((key, _)) = document.outline.root.entry("include")
        {
            self.reject_too_large(&key.range, "the included files are too large in total");
        }
        self.cursor = path_list.end;
    }

    /// Copies the file up to a scenario, then writes the scenario once for each combination.
    fn write_scenario(&mut self, template: &ScenarioTemplate, separator: &str) {
        let file = self.reporter.file;
        let start = template.range.start;
        let text = file.text.get(template.range.clone()).unwrap_or_default();
        let end = start + text.trim_end().len();
        let matrix_range = template.matrix_key.as_ref().unwrap_or(&template.range);
        self.mapped.push_verbatim(file, self.cursor..start);
        for (index, combination) in template.combinations.iter().enumerate() {
            if index > 0 {
                self.mapped.push(file, matrix_range.clone(), separator, Origin::Generated);
            }
            let mut cursor = start;
            for placeholder in &template.placeholders {
                self.mapped.push_verbatim(file, cursor..placeholder.range.start);
                self.write_placeholder(placeholder, combination);
                cursor = placeholder.range.end;
            }
            self.mapped.push_verbatim(file, cursor..end);
            if self.mapped.text().len() > MAX_EXPANDED_BYTES {
                self.reject_too_large(matrix_range, "the expanded matrix is too large");
                break;
            }
        }
        self.cursor = end;
    }

    fn write_placeholder(&mut self, placeholder: &Placeholder, combination: &Combination) {
        let Some(text) = placeholder.replacement(combination) else {
            placeholder.reject_unquoted(combination, &mut self.reporter);
            return;
        };
        let note = match &placeholder.name {
            Some(name) => format!("`${{{name}}}` is `{text}` here"),
            None => "`$${` is `${` here".to_owned(),
        };
        self.mapped.push(self.reporter.file, placeholder.range.clone(), &text, Origin::Value(note));
    }

    fn reject_too_large(&mut self, range: &Range<usize>, message: &str) {
        let help = format!("the limit is {MAX_EXPANDED_BYTES} bytes");
        self.reporter.reject(Rule::TooLarge, range, message, Some(&help));
    }
}
