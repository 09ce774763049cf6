//! Converts XML to fields. An attribute is `@NAME`, and text beside attributes or elements is `$`.
//! Namespace prefixes are left out, and entities of a DTD are never expanded.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use serde_json::Value;

use super::{group_by_name, without_bom};

/// Documents are read and split by recursion.
const MAX_DEPTH: usize = 50;
/// The field name for an element's text. It has no letters, so that `password.$` is still
/// recognised as the name of a secret.
const TEXT_FIELD: &str = "$";
/// The root's name is a value, so that its children are the outermost fields, as in JSON.
const ROOT_FIELD: &str = "$root";

/// `None` unless the text is one well-formed document.
pub(in crate::servers::effects) fn parse_xml(text: &str) -> Option<Value> {
    if super::has_too_many_values(text) {
        return None;
    }
    let mut reader = Reader::from_str(without_bom(text));
    reader.config_mut().expand_empty_elements = true;
    let mut document = None;
    loop {
        match reader.read_event().ok()? {
            Event::Start(root) if document.is_none() => {
                let mut fields = read_element(&mut reader, &root, 1)?;
                fields.push((ROOT_FIELD.to_owned(), Value::from(name_of(&root))));
                document = Some(group_by_name(fields));
            }
            Event::Text(space) if space.trim_ascii().is_empty() => {}
            Event::Decl(_) | Event::Comment(_) | Event::PI(_) | Event::DocType(_) => {}
            Event::Eof => return document,
            _ => return None,
        }
    }
}

/// Reads up to the element's end tag.
fn read_element(
    reader: &mut Reader<&[u8]>,
    start: &BytesStart<'_>,
    depth: usize,
) -> Option<Vec<(String, Value)>> {
    let mut fields = attributes_of(start)?;
    let mut text = String::new();
    loop {
        match reader.read_event().ok()? {
            Event::Start(child) if depth < MAX_DEPTH => {
                let child_fields = read_element(reader, &child, depth + 1)?;
                fields.push((name_of(&child), element_value(child_fields)));
            }
            Event::Text(content) => text.push_str(&content),
            Event::CData(content) => text.push_str(&content),
            Event::GeneralRef(name) => {
                let reference = format!("&{};", &*name);
                text.push_str(&unescape(&reference).ok()?);
            }
            Event::Comment(_) | Event::PI(_) => {}
            Event::End(_) => break,
            _ => return None,
        }
    }
    if !text.trim().is_empty() {
        fields.push((TEXT_FIELD.to_owned(), Value::from(text)));
    }
    Some(fields)
}

fn attributes_of(start: &BytesStart<'_>) -> Option<Vec<(String, Value)>> {
    let mut fields = Vec::new();
    for attribute in start.attributes() {
        let attribute = attribute.ok()?;
        if attribute.key.as_namespace_binding().is_none() {
            let name = attribute.key.local_name().into_inner();
            let value = unescape(&attribute.value).ok()?.into_owned();
            fields.push((format!("@{name}"), Value::from(value)));
        }
    }
    Some(fields)
}

fn element_value(fields: Vec<(String, Value)>) -> Value {
    match fields.as_slice() {
        [(name, text)] if name == TEXT_FIELD => text.clone(),
        _ => group_by_name(fields),
    }
}

fn name_of(start: &BytesStart<'_>) -> String {
    start.local_name().into_inner().to_owned()
}
