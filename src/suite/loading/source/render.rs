//! Writes a normalised tree as flow-style YAML for the typed parser. Each token maps back to its
//! position in the author's file.

use std::fmt::Write as _;
use std::ops::Range;

use super::{Node, Shape, SourceFile, YamlPath, alias_offset, span, trim_range};
use crate::suite::loading::expand::{MAX_EXPANDED_BYTES, MappedText, TokenMapping};
use crate::suite::loading::problem::Problem;
use crate::suite::validation::rule::Rule;

impl SourceFile {
    /// The text to parse instead of this file's, if normalisation changed the tree.
    pub(in crate::suite) fn rendered(&self) -> Result<Option<MappedText>, Problem> {
        if !self.is_rewritten {
            return Ok(None);
        }
        let mut writer =
            Writer { base: self.expanded_text(), text: String::new(), tokens: Vec::new() };
        writer.write_node(&self.tree);
        if writer.text.len() > MAX_EXPANDED_BYTES {
            let message =
                format!("the expanded document is larger than {MAX_EXPANDED_BYTES} bytes");
            return Err(self.problem(Rule::TooLarge, &YamlPath::default(), message));
        }
        Ok(Some(self.mapped.rewritten(writer.text, writer.tokens)))
    }
}

struct Writer<'a> {
    /// The text that the tree was parsed from.
    base: &'a str,
    text: String,
    tokens: Vec<TokenMapping>,
}

impl Writer<'_> {
    fn push_token(&mut self, token: &str, base_range: Range<usize>, alias_offset: Option<usize>) {
        let base_range = trim_range(self.base, base_range);
        self.tokens.push(TokenMapping { start: self.text.len(), base_range, alias_offset });
        self.text.push_str(token);
    }

    fn write_node(&mut self, node: &Node) {
        if self.text.len() > MAX_EXPANDED_BYTES {
            return;
        }
        match &node.shape {
            Shape::Map(entries) => {
                self.push_token("{", node.span.clone(), node.alias_offset);
                for (index, (key, value)) in entries.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { ",\n " });
                    self.push_token(&quote(&key.value), span(key.defined), alias_offset(key));
                    self.text.push_str(": ");
                    self.write_node(value);
                }
                self.text.push('}');
            }
            Shape::List(items) => {
                self.push_token("[", node.span.clone(), node.alias_offset);
                for (index, item) in items.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { ",\n " });
                    self.write_node(item);
                }
                self.text.push(']');
            }
            Shape::Scalar(value) => {
                let token = self.scalar_token(node, value);
                self.push_token(&token, node.span.clone(), node.alias_offset);
            }
        }
    }

    fn scalar_token(&self, node: &Node, value: &str) -> String {
        let written = if node.is_respelled || node.is_default {
            value
        } else {
            self.base.get(node.span.clone()).unwrap_or_default().trim_end()
        };
        let is_plain_char = |c: char| c.is_ascii_alphanumeric() || "+-._".contains(c);
        let is_plain = !written.is_empty() && written.chars().all(is_plain_char);
        if value.is_empty() && !matches!(written, "''" | "\"\"") {
            "~".to_owned()
        } else if is_plain && (value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok()) {
            // The tree holds `4.10` as 4.1, but a string field needs the original digits.
            written.to_owned()
        } else {
            quote(value)
        }
    }
}

fn quote(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        if character.is_control() || "\"\\\u{2028}\u{2029}\u{fffe}\u{ffff}".contains(character) {
            let _ = write!(quoted, "\\u{:04x}", u32::from(character));
        } else {
            quoted.push(character);
        }
    }
    quoted + "\""
}
