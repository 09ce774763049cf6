//! Tells the keys of a properties file from the parts of a wrapped value. A value that an editor
//! wraps without a backslash parses as further keys, which can then be part of a credential.
//!
//! `ci/fuzz/properties.rs` includes this module, so it uses little of the crate.

use super::properties::Entry;

const MAX_NAME_BYTES: usize = 100;
const CREDENTIAL_WORDS: &str = "auth cert credential jaas key licen pass pwd secret token user";

/// Must see every entry, in the order of the file.
#[derive(Default)]
pub(crate) struct KeyFilter {
    /// Whether the next line can continue a value. A credential can be wrapped at any character, so
    /// only a blank line or a familiar key ends it.
    is_in_value: bool,
    /// The value has not begun, so a blank line does not end it.
    is_value_empty: bool,
}

impl KeyFilter {
    /// Whether the entry's key may reach an output. `is_familiar` says that it is, or resembles, a
    /// known name.
    pub(crate) fn may_print(&mut self, entry: &Entry, is_familiar: bool) -> bool {
        // YAML's own syntax tells keys from values.
        if entry.line.is_none() {
            return is_name(&entry.key);
        }
        self.skip(&entry.lines_above);
        let has_only_padding = entry.value.bytes().all(|byte| byte == b'=');
        let may_be_base64 = has_only_padding && !is_dotted_words(&entry.key);
        let is_doubtful = self.is_in_value || may_be_base64;
        let may_print =
            is_name(&entry.key) && entry.has_clear_separator && (is_familiar || !is_doubtful);
        self.is_in_value =
            !may_print || is_unfinished(&entry.value) || may_be_credential(entry, is_familiar);
        self.is_value_empty = entry.value.is_empty();
        may_print
    }

    /// Reads blank lines and comments. A line of a password can start like a comment too.
    fn skip(&mut self, lines: &[String]) {
        let mut follows_blank = false;
        for line in lines {
            if line.is_empty() {
                self.is_in_value &= self.is_value_empty;
            } else {
                self.is_in_value = (self.is_in_value && !follows_blank) || has_credential(line);
                self.is_value_empty = false;
            }
            follows_blank = line.is_empty();
        }
    }
}

fn is_name(key: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&key.len())
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// Such as `ssl.key.password`.
pub(crate) fn is_dotted_words(key: &str) -> bool {
    key.contains('.') && key.bytes().all(|byte| byte.is_ascii_lowercase() || b".-".contains(&byte))
}

fn is_unfinished(value: &str) -> bool {
    let has_open_quote = value.matches('"').count() % 2 == 1;
    value.ends_with([',', ':', '=', '?', '&', '@']) || has_open_quote
}

/// Any text under an unfamiliar key can be one.
fn may_be_credential(entry: &Entry, is_familiar: bool) -> bool {
    let value = entry.value.as_str();
    if value.to_ascii_lowercase().parse::<bool>().is_ok() {
        return false;
    }
    let is_unfamiliar_text = !is_familiar && value.parse::<f64>().is_err();
    is_unfamiliar_text || names_credential(&entry.key) || names_credential(value)
}

/// Whether a comment has one, as in `#password=…` or `# Old token: …`.
fn has_credential(comment: &str) -> bool {
    comment.split_once(['=', ':']).is_some_and(|(name, _)| names_credential(name))
}

fn names_credential(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    CREDENTIAL_WORDS.split(' ').any(|word| text.contains(word))
}
