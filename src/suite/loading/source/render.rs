//! Writes a normalised tree as flow-style YAML for the typed parser. Each token maps back to its
//! position in the author's file.

use std::fmt::Write as _;
use std::ops::Range;

use super::{Node, Route, Shape, Source, span, token, used};
use crate::suite::compose::{MAX_COMPOSED, Token};
use crate::suite::problem::Problem;
use crate::suite::rule::Rule;

impl Source {
    /// The source to parse instead of this one, if normalisation changed the tree.
    pub(in crate::suite) fn rendered(&self) -> Result<Option<Self>, Problem> {
        if !self.is_rewritten {
            return Ok(None);
        }
        let mut writer = Writer { from: self.filled(), text: String::new(), tokens: Vec::new() };
        writer.node(&self.tree);
        if writer.text.len() > MAX_COMPOSED {
            let message = format!("the expanded document is larger than {MAX_COMPOSED} bytes");
            return Err(self.problem(Rule::TooLarge, &Route::default(), message));
        }
        let composed = self.composed.rewritten(writer.text, writer.tokens);
        Self::of(composed, self.display.clone(), self.relative.clone(), String::new()).map(Some)
    }
}

struct Writer<'a> {
    from: &'a str,
    text: String,
    tokens: Vec<Token>,
}

impl Writer<'_> {
    fn push(&mut self, text: &str, from: Range<usize>, used: Option<usize>) {
        self.tokens.push(Token { at: self.text.len(), from: token(self.from, from), used });
        self.text.push_str(text);
    }

    fn node(&mut self, node: &Node) {
        if self.text.len() > MAX_COMPOSED {
            return;
        }
        match &node.shape {
            Shape::Map(entries) => {
                self.push("{", node.span.clone(), node.used);
                for (index, (key, value)) in entries.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { ",\n " });
                    self.push(&quoted(&key.value), span(key.defined), used(key));
                    self.text.push_str(": ");
                    self.node(value);
                }
                self.text.push('}');
            }
            Shape::List(items) => {
                self.push("[", node.span.clone(), node.used);
                for (index, item) in items.iter().enumerate() {
                    self.text.push_str(if index == 0 { "" } else { ",\n " });
                    self.node(item);
                }
                self.text.push(']');
            }
            Shape::Scalar(value) => {
                let text = self.scalar(node, value);
                self.push(&text, node.span.clone(), node.used);
            }
        }
    }

    fn scalar(&self, node: &Node, value: &str) -> String {
        let written = match node.is_respelled || node.is_default {
            true => value,
            false => self.from.get(node.span.clone()).unwrap_or_default().trim_end(),
        };
        let is_word = |c: char| c.is_ascii_alphanumeric() || "+-._".contains(c);
        let is_plain = !written.is_empty() && written.chars().all(is_word);
        if value.is_empty() && !matches!(written, "''" | "\"\"") {
            "~".to_owned()
        } else if is_plain && (value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok()) {
            // The tree holds `4.10` as 4.1, but a string field needs the original digits.
            written.to_owned()
        } else {
            quoted(value)
        }
    }
}

fn quoted(text: &str) -> String {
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
