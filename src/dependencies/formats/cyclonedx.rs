//! Parses a CycloneDX bill of materials, as JSON or XML. A package URL identifies each component.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde::Deserialize;

use super::entry::bundle_sys_crate;
use super::packages::Ecosystem;
use super::{Content, Entry, ParseError, xml};

#[derive(Deserialize)]
struct Header {
    #[serde(rename = "bomFormat")]
    format: String,
}

#[derive(Deserialize)]
struct Document {
    components: Option<Vec<Component>>,
}

#[derive(Default, Deserialize)]
struct Component {
    purl: Option<String>,
    version: Option<String>,
    scope: Option<String>,
    components: Option<Vec<Component>>,
}

pub(super) fn parse(text: &str) -> Result<Content, ParseError> {
    let is_xml = text.trim_start().starts_with('<');
    let document = if is_xml { parse_xml(text)? } else { parse_json(text)? };
    let mut content = Content::default();
    let mut pending = vec![document];
    while let Some(component) = pending.pop() {
        // The scope of what only tests and the build use.
        if component.scope.as_deref() != Some("excluded") {
            content.entries.extend(entry_of(&component));
            pending.extend(component.components.unwrap_or_default());
        }
    }
    bundle_sys_crate(&mut content.entries);
    Ok(content)
}

fn parse_json(text: &str) -> Result<Component, ParseError> {
    match serde_json::from_str::<Header>(text) {
        Ok(header) if header.format == "CycloneDX" => {
            let document: Document = serde_json::from_str(text).map_err(ParseError::of_json)?;
            Ok(Component { components: document.components, ..Component::default() })
        }
        Err(error) if !error.is_data() => Err(ParseError::of_json(error)),
        _ => Err(ParseError::NotCycloneDx),
    }
}

/// Leaves out the components in other places, such as the tools that wrote the document.
fn parse_xml(text: &str) -> Result<Component, ParseError> {
    let mut open_by_depth: BTreeMap<usize, Component> = BTreeMap::new();
    let mut is_bom = false;
    xml::visit_elements(text, &mut |path, text| {
        let [root, parents @ .., name] = path else {
            is_bom = path == ["bom"];
            return;
        };
        let mut expected = ["components", "component"].into_iter().cycle();
        if root != "bom" || !parents.iter().all(|parent| Some(parent.as_str()) == expected.next()) {
            return;
        }
        let depth = parents.len() / 2;
        if name == "component" && parents.len() % 2 == 1 {
            let child = open_by_depth.remove(&(depth + 1));
            let parent = open_by_depth.entry(depth).or_default();
            parent.components.get_or_insert_default().extend(child);
            return;
        }
        let component = open_by_depth.entry(depth).or_default();
        match name.as_str() {
            "purl" => component.purl = Some(text.to_owned()),
            "version" => component.version = Some(text.to_owned()),
            "scope" => component.scope = Some(text.to_owned()),
            _ => {}
        }
    })?;
    if !is_bom {
        return Err(ParseError::NotCycloneDx);
    }
    Ok(open_by_depth.remove(&0).unwrap_or_default())
}

/// Reads `pkg:TYPE/NAMESPACE/NAME@VERSION?QUALIFIERS#SUBPATH`.
fn entry_of(component: &Component) -> Option<Entry> {
    let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let purl = component.purl.as_deref()?.strip_prefix("pkg:")?;
    let (purl, subpath) = purl.split_once('#').unwrap_or((purl, ""));
    let (kind, coordinates) = purl.split('?').next()?.split_once('/')?;
    // Some tools do not encode the `@` of an npm scope.
    let versioned = coordinates.rsplit_once('@').filter(|(name, _)| !name.is_empty());
    let name = decode(versioned.map_or(coordinates, |(name, _)| name));
    let version = versioned.map(|(_, version)| decode(version));
    let (ecosystem, package) = match kind {
        "pypi" => (Ecosystem::Python, name),
        // Some tools write a submodule as the subpath.
        "golang" if !subpath.is_empty() => (Ecosystem::Go, format!("{name}/{subpath}")),
        "golang" => (Ecosystem::Go, name),
        "npm" => (Ecosystem::Npm, name),
        "cargo" => (Ecosystem::Cargo, name),
        "maven" => (Ecosystem::Maven, name.replace('/', ":")),
        "nuget" => (Ecosystem::NuGet, name),
        "gem" => (Ecosystem::Ruby, name),
        "conan" | "conda" | "generic" => (Ecosystem::Native, name),
        _ => return None,
    };
    Entry::resolved(ecosystem, &package, version.as_deref().or(component.version.as_deref()))
}
