//! Finds the clients that a file declares without deciding their versions, so that a repository
//! without a supported lock file does not seem to have no client.

use serde_json::Value;

use super::jvm::is_test_configuration;
use super::npm::alias_target;
use super::packages::Ecosystem;
use super::python::Named;
use super::{Content, Entry, ParseError, Reason};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    Toml,
    Json,
    /// A lock file of Yarn or pnpm, in which a line starts with each package and its version.
    NpmKeys,
    /// A build script, or another file that is searched for the names of packages.
    Words,
}

pub(super) fn parse(
    text: &str,
    ecosystem: Ecosystem,
    syntax: Syntax,
) -> Result<Content, ParseError> {
    let mut search = Search { ecosystem, content: Content::default() };
    match syntax {
        Syntax::Toml => {
            let document = toml::from_str(text).map_err(|error| ParseError::of_toml(text, &error));
            search.document(&document?);
        }
        Syntax::Json => search.document(&serde_json::from_str(text).map_err(ParseError::of_json)?),
        Syntax::NpmKeys => text.lines().for_each(|line| search.npm_key(line)),
        Syntax::Words => text.lines().for_each(|line| search.words(line)),
    }
    Ok(search.content)
}

struct Search {
    ecosystem: Ecosystem,
    content: Content,
}

impl Search {
    fn add(&mut self, package: &str) {
        let reason = Reason::Manifest(self.ecosystem);
        self.content.entries.extend(Entry::declared(self.ecosystem, package, reason));
    }

    fn document(&mut self, document: &Value) {
        let names = ["/name", "/package/name", "/project/name", "/tool/poetry/name"];
        let name = names.into_iter().find_map(|pointer| document.pointer(pointer)?.as_str());
        self.content.projects.extend(name.map(|name| self.ecosystem.normalize(name)));
        // The sections of a Pipfile.
        self.section(&document["packages"]);
        self.section(&document["dev-packages"]);
        self.find_sections(document);
    }

    /// Sections are found by their names, because each tool nests them differently.
    fn find_sections(&mut self, table: &Value) {
        for (key, value) in table.as_object().into_iter().flatten() {
            let is_section =
                key.to_ascii_lowercase().ends_with("dependencies") || key == "dependency-groups";
            match key.as_str() {
                // These limit what else may be installed.
                "peerDependencies" | "constraint-dependencies" | "override-dependencies" => {}
                _ if is_section => self.section(value),
                _ => self.find_sections(value),
            }
        }
    }

    /// A list of Python requirements, a table of such lists, or a table of packages.
    fn section(&mut self, section: &Value) {
        for requirement in section.as_array().into_iter().flatten().filter_map(Value::as_str) {
            self.requirement(requirement);
        }
        for (key, value) in section.as_object().into_iter().flatten() {
            let is_group = value.as_array().is_some_and(|list| list.iter().any(Value::is_string));
            if is_group {
                self.section(value);
                continue;
            }
            // A crate of the workspace, such as one called `kafka`, is not the published one.
            let is_local_crate = self.ecosystem == Ecosystem::Cargo
                && (value.get("path").is_some() || value.get("workspace").is_some());
            if is_local_crate && key != "rdkafka" {
                continue;
            }
            let alias = value.as_str().and_then(alias_target).map(|(package, _)| package);
            let package = value["package"].as_str().or(alias).unwrap_or(key);
            self.add(package);
            for extra in value["extras"].as_array().into_iter().flatten() {
                self.add(&format!("{package}[{}]", extra.as_str().unwrap_or_default()));
            }
        }
    }

    fn requirement(&mut self, requirement: &str) {
        if self.ecosystem == Ecosystem::Python {
            let reason = Reason::Manifest(self.ecosystem);
            self.content.entries.extend(Named::split(requirement.trim()).declared(&reason));
        }
    }

    /// A name without `@VERSION` or `/VERSION` can be an optional peer that is not installed.
    fn npm_key(&mut self, line: &str) {
        let key = line.trim_start_matches([' ', '"', '\'', '/']);
        for (end, _) in key.match_indices(['@', '/']).take(3) {
            self.add(&key[..end]);
        }
    }

    fn words(&mut self, line: &str) {
        let line = line.trim_start();
        let is_comment = ["#", "//", "/*", "*", "<!--"].iter().any(|start| line.starts_with(start));
        let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let mut words = line.split(|c| !is_name(c)).filter(|word| !word.is_empty()).peekable();
        let is_unshipped = words.peek().is_some_and(|first| {
            self.ecosystem == Ecosystem::Maven
                && (*first == "exclude" || is_test_configuration(first))
        });
        if !is_comment && !is_unshipped {
            words.for_each(|word| self.add(word));
        }
    }
}
