//! The error for a message that does not fit its schema. It names fields but quotes no value,
//! because a message may hold personal data.

use std::fmt;

use crate::suite::loading::problem::suggest;

/// Stands for the key of a map, which is data.
pub(super) const ANY_KEY: &str = "*";
/// Keeps decoded messages within the nesting that `serde_json` reads.
pub(super) const MAX_DEPTH: usize = 120;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Mismatch {
    /// Field names and item numbers, outermost first.
    path: Vec<String>,
    problem: String,
}

impl Mismatch {
    pub(super) fn new(problem: impl Into<String>) -> Self {
        Self { path: Vec::new(), problem: problem.into() }
    }

    pub(super) fn wrong_type(type_name: &str) -> Self {
        Self::new(format!("must be of type {type_name}"))
    }

    pub(super) fn unknown_field<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Self {
        let remedy = suggest(name, known).unwrap_or_else(|| String::from("remove it"));
        Self::new(format!("is not in the schema: {remedy}")).inside(name)
    }

    pub(super) fn rounded(type_name: &str) -> Self {
        Self::new(format!(
            "has more digits or a wider range than a {type_name} holds: round it to the value \
             that the service should get"
        ))
    }

    pub(super) fn damaged() -> Self {
        Self::new("is cut off, damaged or of another type")
    }

    pub(super) fn too_deep() -> Self {
        Self::new(format!("is nested more than {MAX_DEPTH} levels deep"))
    }

    pub(super) fn inside(mut self, name: impl fmt::Display) -> Self {
        self.prepend(name);
        self
    }

    pub(super) fn prepend(&mut self, name: impl fmt::Display) {
        self.path.insert(0, name.to_string().escape_debug().to_string());
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            return write!(formatter, "it {}", self.problem);
        }
        write!(formatter, "`{}` {}", self.path.join("."), self.problem)
    }
}
