//! Matches cells against `--filter` expressions such as `property(redrive) and not broker(kafka)`.

mod parse;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Range;

use parse::parse;

use super::{Cell, Plan};
use crate::suite::definition::pins::IdGlob;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::validation::rule::Rule;

/// Takes the place of a file name in problems.
const FLAG: &str = "--filter";

/// Matches a cell if one of its expressions does, or if it has none.
#[derive(Debug, Default)]
pub(super) struct Filter {
    /// Each with its source text.
    expressions: Vec<(String, Expr)>,
}

/// A parsed expression. `And` and `Or` have at least two operands.
#[derive(Debug, Clone, PartialEq)]
enum Expr {
    All,
    None,
    Predicate(Predicate),
    Not(Box<Expr>),
    And(Vec<Expr>),
    Or(Vec<Expr>),
}

/// For example `broker(kafka-*)`.
#[derive(Debug, Clone)]
struct Predicate {
    field: Field,
    /// The trimmed text between the parentheses.
    pattern: String,
    glob: IdGlob,
    /// The pattern's byte range in the expression.
    span: Range<usize>,
}

impl PartialEq for Predicate {
    fn eq(&self, other: &Self) -> bool {
        self.field == other.field && self.pattern == other.pattern
    }
}

/// Ids of the plan's cells that match one of the expressions, or of all cells if there are none.
///
/// # Errors
/// Returns the syntax errors, and the predicates that match no cell.
pub(crate) fn matching_cell_ids(
    plan: &Plan,
    expressions: &[String],
) -> Result<BTreeSet<String>, Vec<Problem>> {
    let mut problems = Vec::new();
    let filter = Filter::parse(expressions, &mut problems);
    problems.extend(filter.unmatched_predicates(plan.cells.iter()));
    let ids = plan.cells.iter().filter(|cell| filter.matches(cell)).map(|cell| cell.id.clone());
    if problems.is_empty() { Ok(ids.collect()) } else { Err(problems) }
}

/// The attribute of a cell that a predicate tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Field {
    Id,
    Property,
    Clause,
    Broker,
    Client,
    Level,
}

impl Field {
    const ALL: [Self; 6] =
        [Self::Id, Self::Property, Self::Clause, Self::Broker, Self::Client, Self::Level];

    fn name(self) -> &'static str {
        match self {
            Self::Id => "id",
            Self::Property => "property",
            Self::Clause => "clause",
            Self::Broker => "broker",
            Self::Client => "client",
            Self::Level => "level",
        }
    }

    /// The glob must match one of these.
    fn values(self, cell: &Cell) -> Vec<String> {
        let with_version =
            |name: &str, version: &str| vec![name.to_owned(), format!("{name}-{version}")];
        match self {
            Self::Id => vec![cell.scenario.clone(), cell.id.clone()],
            Self::Property => vec![cell.property.clone()],
            Self::Clause => cell.clauses.clone(),
            Self::Broker => with_version(&cell.broker.to_string(), &cell.server_pin),
            Self::Client => with_version(&cell.client.library, &cell.client.version),
            Self::Level => vec![cell.level.to_string()],
        }
    }

    /// The values to suggest for a misspelt pattern: every clause, or else the shortest form.
    fn suggestions(self, cell: &Cell) -> Vec<String> {
        let mut values = self.values(cell);
        if self != Self::Clause {
            values.truncate(1);
        }
        // A broker without a client has cells with an empty library name.
        values.retain(|value| !value.is_empty());
        values
    }
}

impl Filter {
    pub(super) fn parse(texts: &[String], problems: &mut Vec<Problem>) -> Self {
        let mut expressions = Vec::new();
        for text in texts {
            match parse(text) {
                Ok(expression) => expressions.push((text.clone(), expression)),
                Err(errors) => problems.extend(errors),
            }
        }
        Self { expressions }
    }

    pub(super) fn matches(&self, cell: &Cell) -> bool {
        self.evaluate(&|predicate| predicate.matches(cell))
    }

    /// Whether it matches a cell for which every predicate is false, as `not id(a)` does.
    pub(super) fn matches_without_predicate(&self) -> bool {
        self.evaluate(&|_| false)
    }

    fn evaluate(&self, is_true: &impl Fn(&Predicate) -> bool) -> bool {
        self.expressions.is_empty()
            || self.expressions.iter().any(|(_, expression)| expression.evaluate(is_true))
    }

    /// Whether a pattern can select a repetition without the first one, as `id(*#2)` does.
    pub(super) fn names_repetition(&self) -> bool {
        self.expressions.iter().any(|(text, _)| text.contains('#'))
    }

    /// Each predicate as a glob over ids. `None` if one tests anything else.
    pub(super) fn id_patterns(&self) -> Option<Vec<String>> {
        let mut patterns = Vec::new();
        for (_, expression) in &self.expressions {
            expression.visit_predicates(&mut |Predicate { field, pattern, .. }| {
                patterns.push(match field {
                    Field::Id => Some(pattern.clone()),
                    Field::Property => Some(format!("{pattern}/*")),
                    Field::Clause | Field::Broker | Field::Client | Field::Level => None,
                });
            });
        }
        patterns.into_iter().collect()
    }

    /// A problem for each predicate that matches none of the cells, which is probably misspelt.
    pub(super) fn unmatched_predicates<'a>(
        &self,
        cells: impl Iterator<Item = &'a Cell> + Clone,
    ) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (text, expression) in &self.expressions {
            expression.visit_predicates(&mut |predicate| {
                if cells.clone().any(|cell| predicate.matches(cell)) {
                    return;
                }
                let Predicate { field, pattern, span, .. } = predicate;
                let message = format!("no cells selected: no {} matches `{pattern}`", field.name());
                let known: BTreeSet<String> =
                    cells.clone().flat_map(|cell| field.suggestions(cell)).collect();
                let help = suggest(pattern, known.iter().map(String::as_str));
                let diagnostic = ProblemDetails::new(message).help(help);
                problems.push(Problem::at(Rule::BadFilter, FLAG, text, span.clone(), diagnostic));
            });
        }
        problems
    }
}

impl Expr {
    fn evaluate(&self, is_true: &impl Fn(&Predicate) -> bool) -> bool {
        match self {
            Self::All => true,
            Self::None => false,
            Self::Predicate(predicate) => is_true(predicate),
            Self::Not(inner) => !inner.evaluate(is_true),
            Self::And(operands) => operands.iter().all(|operand| operand.evaluate(is_true)),
            Self::Or(operands) => operands.iter().any(|operand| operand.evaluate(is_true)),
        }
    }

    fn visit_predicates(&self, visit: &mut impl FnMut(&Predicate)) {
        match self {
            Self::All | Self::None => {}
            Self::Predicate(predicate) => visit(predicate),
            Self::Not(inner) => inner.visit_predicates(visit),
            Self::And(operands) | Self::Or(operands) => {
                operands.iter().for_each(|operand| operand.visit_predicates(visit));
            }
        }
    }
}

impl Predicate {
    fn matches(&self, cell: &Cell) -> bool {
        self.field.values(cell).iter().any(|value| self.glob.is_match(value))
    }
}
