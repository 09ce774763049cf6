//! Parses package-lock.json, in versions 1 to 3.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::packages::Ecosystem::Npm;
use super::{Content, Entry, ParseError};

#[derive(Deserialize)]
struct Lock {
    /// By folder, from version 2 on.
    packages: Option<BTreeMap<String, Package>>,
    /// By name, up to version 2.
    #[serde(default)]
    dependencies: BTreeMap<String, Dependency>,
}

#[derive(Deserialize)]
struct Package {
    /// Present if it differs from the folder's name, as for an alias.
    name: Option<String>,
    version: Option<String>,
}

#[derive(Deserialize)]
struct Dependency {
    version: Option<String>,
    #[serde(default)]
    dependencies: BTreeMap<String, Dependency>,
}

pub(super) fn parse(text: &str) -> Result<Content, ParseError> {
    let lock: Lock = serde_json::from_str(text).map_err(ParseError::of_json)?;
    let mut content = Content::default();
    let Some(packages) = lock.packages else {
        add_nested(&lock.dependencies, &mut content.entries);
        return Ok(content);
    };
    for (folder, package) in &packages {
        let name = package.name.as_deref();
        if let Some((_, installed_as)) = folder.rsplit_once("node_modules/") {
            let name = name.unwrap_or(installed_as);
            content.entries.extend(Entry::resolved(Npm, name, package.version.as_deref()));
        } else {
            content.projects.extend(name.or_else(|| folder.rsplit('/').next()).map(str::to_owned));
        }
    }
    Ok(content)
}

fn add_nested(dependencies: &BTreeMap<String, Dependency>, entries: &mut Vec<Entry>) {
    for (name, dependency) in dependencies {
        let version = dependency.version.as_deref().unwrap_or_default();
        let (name, version) = alias_target(version).unwrap_or((name, version));
        entries.extend(Entry::resolved(Npm, name, Some(version)));
        add_nested(&dependency.dependencies, entries);
    }
}

/// The package and the version in `npm:PACKAGE@VERSION`.
pub(super) fn alias_target(version: &str) -> Option<(&str, &str)> {
    let target = version.strip_prefix("npm:")?;
    // A scope also starts with `@`.
    let parts = target.rsplit_once('@').filter(|(package, _)| !package.is_empty());
    Some(parts.unwrap_or((target, "")))
}
