//! A key or value in a YAML file, at which a problem can be reported.

use crate::suite::LoadedFiles;
use crate::suite::definition::model::Scenario;
use crate::suite::definition::vocabulary::{ID_HELP, is_id};
use crate::suite::loading::problem::Problem;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;

#[derive(Clone)]
pub(crate) struct Location<'a> {
    pub(crate) source: &'a SourceFile,
    pub(crate) route: YamlPath,
}

impl<'a> Location<'a> {
    pub(crate) fn root(source: &'a SourceFile) -> Self {
        Self { source, route: YamlPath::default() }
    }

    pub(crate) fn scenarios(loaded: &'a LoadedFiles) -> impl Iterator<Item = (Self, &'a Scenario)> {
        loaded.scenarios().map(|(suite, index, scenario)| {
            (Self::root(&suite.source).key("scenarios").item(index), scenario)
        })
    }

    /// The values of the list under `key`, each with its location.
    pub(crate) fn items<T>(
        &self,
        key: &str,
        values: impl IntoIterator<Item = T>,
    ) -> Vec<(Self, T)> {
        (0..).map(|index| self.key(key).item(index)).zip(values).collect()
    }

    /// The value under `key`.
    pub(crate) fn key(&self, key: &str) -> Self {
        Self { source: self.source, route: self.route.key(key) }
    }

    /// The key itself, rather than its value.
    pub(crate) fn name(&self, key: &str) -> Self {
        Self { source: self.source, route: self.route.key_itself(key) }
    }

    pub(crate) fn item(&self, index: usize) -> Self {
        Self { source: self.source, route: self.route.item(index) }
    }

    pub(crate) fn file_and_line(&self) -> String {
        self.source.file_and_line(&self.route)
    }

    pub(crate) fn problem(&self, rule: Rule, message: impl Into<String>) -> Problem {
        self.source.problem(rule, &self.route, message)
    }

    pub(crate) fn problem_with_help(
        &self,
        rule: Rule,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> Problem {
        self.problem_with_suggestion(rule, message, Some(help.into()))
    }

    /// Without a suggestion, the rule's default help is shown.
    pub(crate) fn problem_with_suggestion(
        &self,
        rule: Rule,
        message: impl Into<String>,
        suggestion: Option<String>,
    ) -> Problem {
        self.source.problem_with_help(rule, &self.route, message, suggestion)
    }

    /// Names become part of file, topic and group names, so one rule applies to all of them.
    pub(crate) fn validate_name(&self, name: &str, problems: &mut Vec<Problem>) {
        if !is_id(name) {
            let message = format!("invalid name `{name}`");
            problems.push(self.problem_with_help(Rule::BadName, message, ID_HELP));
        }
    }
}
