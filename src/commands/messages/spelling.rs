//! Finds names in braces that were probably meant as placeholders. They are published as text.

use crate::suite::definition::template::{self, MESSAGE_PLACEHOLDERS};

/// One edit from a placeholder, but usual in the URL and text templates of real messages.
const ORDINARY_NAMES: [&str; 9] =
    ["uid", "guid", "keys", "events", "mount", "new", "no", "row", "low"];

/// For a sample, whose other names may be private data and are never printed.
pub(super) fn note_misspelt_names(text: &str, notes: &mut Vec<String>) {
    for name in unknown_names(text).filter(|name| nearest_placeholder(name).is_some()) {
        note_once(name, notes);
    }
}

/// For the value of an option.
pub(super) fn note_unknown_names(text: &str, notes: &mut Vec<String>) {
    for name in unknown_names(text) {
        note_once(name, notes);
    }
}

fn unknown_names(text: &str) -> impl Iterator<Item = &str> {
    template::names(text).filter(|name| !MESSAGE_PLACEHOLDERS.contains(name))
}

fn note_once(name: &str, notes: &mut Vec<String>) {
    let problem = format!("`{{{name}}}` is not a placeholder, and is published as text");
    let note = match nearest_placeholder(name) {
        Some(placeholder) => format!("warning: {problem}; did you mean `{{{placeholder}}}`?"),
        None => problem,
    };
    if !notes.contains(&note) {
        notes.push(note);
    }
}

/// Allows one edit, because two would take `{account}` for `{amount}`.
fn nearest_placeholder(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    if ORDINARY_NAMES.contains(&name.as_str()) {
        return None;
    }
    let is_near = |spelling: &str| strsim::osa_distance(&name, spelling) <= 1;
    if is_near("event_id") {
        return Some("event");
    }
    MESSAGE_PLACEHOLDERS.into_iter().find(|placeholder| is_near(placeholder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_name_gets_one_warning_with_the_nearest_placeholder() {
        for (text, placeholder) in [
            ("{amout} {amout}", "{amount}"),
            ("{evnet}", "{event}"),
            ("{eventId}", "{event}"),
            ("{UUID}", "{uuid}"),
        ] {
            let mut notes = Vec::new();
            note_misspelt_names(text, &mut notes);
            note_unknown_names(text, &mut notes);
            assert_eq!(notes.len(), 1, "{notes:?}");
            assert!(notes[0].ends_with(&format!("did you mean `{placeholder}`?")), "{notes:?}");
        }
    }

    #[test]
    fn other_braces_in_a_sample_get_no_note() {
        let mut notes = Vec::new();
        note_misspelt_names("{amount} {id} {uid} {account} {{amout}} ${amout} {!key}", &mut notes);
        assert!(notes.is_empty(), "{notes:?}");
    }
}
