//! Parses gradle.lockfile, the outline of a pom.xml, and the output of Maven's `dependency:tree`.

use super::packages::Ecosystem::Maven;
use super::{Content, Entry, ParseError, xml};

/// Each line is `GROUP:ARTIFACT:VERSION=CONFIGURATION,...`.
pub(super) fn parse_gradle_lock(text: &str) -> Result<Content, ParseError> {
    let mut content = Content::default();
    for (index, line) in text.lines().map(str::trim).enumerate() {
        if line.is_empty() || line.starts_with('#') || line.starts_with("empty=") {
            continue;
        }
        let invalid = || ParseError::Syntax { line: index + 1, syntax: "in a Gradle lock file" };
        let (coordinates, configurations) = line.split_once('=').ok_or_else(invalid)?;
        let (package, version) = coordinates.trim().rsplit_once(':').ok_or_else(invalid)?;
        if !configurations.split(',').all(is_test_configuration) {
            content.entries.extend(Entry::resolved(Maven, package, Some(version)));
        }
    }
    Ok(content)
}

/// Such as `testRuntimeClasspath` or `integrationTestImplementation`.
pub(super) fn is_test_configuration(name: &str) -> bool {
    name.trim_start().starts_with("test") || name.contains("Test")
}

#[derive(Debug, Default)]
pub(crate) struct Pom {
    pub(crate) artifact_id: String,
    /// Folders or files, relative to this one.
    pub(crate) modules: Vec<String>,
    /// Those that belong to the build only if a profile is active.
    pub(crate) profile_modules: Vec<String>,
    /// Whether it declares a dependency, or has a parent that could.
    pub(crate) can_have_dependencies: bool,
}

impl Pom {
    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        let mut pom = Self::default();
        xml::visit_elements(text, &mut |path, text| {
            let path: Vec<&str> = path.iter().skip(1).map(String::as_str).collect();
            match path.as_slice() {
                ["artifactId"] => pom.artifact_id = text.to_owned(),
                ["modules" | "subprojects", _] => pom.modules.push(text.to_owned()),
                ["profiles", _, "modules" | "subprojects", _] => {
                    pom.profile_modules.push(text.to_owned());
                }
                ["parent"] | ["dependencies", _] | ["profiles", _, "dependencies", _] => {
                    pom.can_have_dependencies = true;
                }
                _ => {}
            }
        })?;
        Ok(pom)
    }
}

/// The resolved dependencies of one module, without those of its tests.
#[derive(Debug, Default)]
pub(crate) struct Tree {
    pub(crate) artifact_id: String,
    pub(crate) entries: Vec<Entry>,
    /// The other dependencies, as `GROUP:ARTIFACT:TYPE[:CLASSIFIER]:VERSION`.
    pub(crate) others: Vec<String>,
}

/// A module starts in the first column. Its dependencies follow, each with its scope.
pub(crate) fn parse_trees(text: &str) -> Vec<Tree> {
    let mut trees: Vec<Tree> = Vec::new();
    for line in text.lines() {
        let node = line.trim_start_matches([' ', '|', '+', '\\', '-']);
        let coordinates = node.split(' ').next().unwrap_or_default();
        let parts: Vec<&str> = coordinates.split(':').collect();
        match (parts.as_slice(), trees.last_mut()) {
            ([_, artifact, _, ..], _) if node.len() == line.len() => {
                trees.push(Tree { artifact_id: (*artifact).to_owned(), ..Tree::default() });
            }
            ([group, artifact, .., version, scope], Some(tree)) if *scope != "test" => {
                match Entry::resolved(Maven, &format!("{group}:{artifact}"), Some(*version)) {
                    Some(entry) => tree.entries.push(entry),
                    None => tree.others.push(parts[..parts.len() - 1].join(":")),
                }
            }
            _ => {}
        }
    }
    trees
}
