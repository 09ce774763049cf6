//! Streams the elements of an XML document. Namespace prefixes and entities are left out.

use quick_xml::Reader;
use quick_xml::events::Event;

use super::ParseError;

const MAX_DEPTH: usize = 200;

/// Calls `visit` at the end of each element, with the names from the root down to it, and its text.
pub(super) fn visit_elements(
    document: &str,
    visit: &mut dyn FnMut(&[String], &str),
) -> Result<(), ParseError> {
    let mut reader = Reader::from_str(document);
    reader.config_mut().expand_empty_elements = true;
    let mut path = Vec::new();
    let mut text = String::new();
    loop {
        match reader.read_event() {
            Ok(Event::Start(start)) if path.len() < MAX_DEPTH => {
                path.push(start.local_name().into_inner().to_owned());
                text.clear();
            }
            Ok(Event::Text(content)) => text.push_str(&content),
            Ok(Event::CData(content)) => text.push_str(&content),
            // It separates the qualifiers of a package URL.
            Ok(Event::GeneralRef(name)) if &*name == "amp" => text.push('&'),
            Ok(Event::End(_)) => {
                visit(&path, text.trim());
                text.clear();
                path.pop();
                if path.is_empty() {
                    return Ok(());
                }
            }
            Ok(Event::Start(_) | Event::Eof) | Err(_) => {
                let offset = usize::try_from(reader.buffer_position()).unwrap_or(usize::MAX);
                return Err(ParseError::at_offset(document, offset, "XML"));
            }
            Ok(_) => {}
        }
    }
}
