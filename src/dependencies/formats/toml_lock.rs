//! Parses the lock files that list `[[package]]` tables: those of uv, Poetry, PDM and Cargo, and
//! pylock.toml.

use serde::Deserialize;
use serde_json::Value;

use super::entry::bundle_sys_crate;
use super::packages::Ecosystem;
use super::{Content, Entry, ParseError};

#[derive(Deserialize)]
struct Lock {
    #[serde(default, alias = "packages")]
    package: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: Option<String>,
    #[serde(default, alias = "vcs")]
    source: Value,
}

impl Package {
    fn is_in_workspace(&self, ecosystem: Ecosystem) -> bool {
        match ecosystem {
            Ecosystem::Cargo => self.source.is_null(),
            _ => self.has_source(&["editable", "virtual", "directory"]),
        }
    }

    /// uv writes the kind of a source as a key, and Poetry as its `type`.
    fn has_source(&self, kinds: &[&str]) -> bool {
        kinds.iter().any(|kind| self.source.get(*kind).is_some() || self.source["type"] == *kind)
    }
}

pub(super) fn parse(text: &str, ecosystem: Ecosystem) -> Result<Content, ParseError> {
    let text = without_downloads(text);
    let lock: Lock = toml::from_str(&text).map_err(|error| ParseError::of_toml(&text, &error))?;
    let mut content = Content::default();
    for package in &lock.package {
        let is_in_workspace = package.is_in_workspace(ecosystem);
        if is_in_workspace {
            content.projects.push(ecosystem.normalize(&package.name));
        }
        let version = package.version.as_deref();
        let Some(mut entry) = Entry::resolved(ecosystem, &package.name, version) else { continue };
        // A workspace often has a crate of its own called `kafka` or `pulsar`.
        if is_in_workspace && matches!(package.name.as_str(), "kafka" | "pulsar") {
            continue;
        }
        // A build from source links the library of the machine.
        if is_in_workspace || package.has_source(&["git"]) {
            entry.bundled = None;
        }
        content.entries.push(entry);
    }
    bundle_sys_crate(&mut content.entries);
    Ok(content)
}

/// Empties the lines that each list one wheel, because they are most of a Python lock file.
fn without_downloads(text: &str) -> String {
    const STARTS: [&str; 3] = ["{ url = ", "{url = ", "{file = "];
    let mut kept = String::new();
    for line in text.lines() {
        let element = line.trim();
        let is_download =
            element.ends_with("},") && STARTS.iter().any(|start| element.starts_with(start));
        if !is_download {
            kept.push_str(line);
        }
        kept.push('\n');
    }
    kept
}
