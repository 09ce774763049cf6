//! The content of a file whose keys are known only at run time.

use super::{Node, Shape, SourceFile};

/// A YAML value. Numbers and booleans are strings, spelt as in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum YamlValue {
    Null,
    Scalar(String),
    List(Vec<YamlValue>),
    /// In the order of the file.
    Map(Vec<(String, YamlValue)>),
}

impl SourceFile {
    pub(crate) fn untyped(&self) -> YamlValue {
        untyped(&self.tree, self.expanded_text())
    }
}

fn untyped(node: &Node, text: &str) -> YamlValue {
    match &node.shape {
        Shape::Map(entries) => YamlValue::Map(
            entries.iter().map(|(key, child)| (key.value.clone(), untyped(child, text))).collect(),
        ),
        Shape::List(items) => {
            YamlValue::List(items.iter().map(|item| untyped(item, text)).collect())
        }
        Shape::Scalar(value) => {
            scalar(value, text.get(node.span.clone()).unwrap_or_default().trim_end())
        }
    }
}

fn scalar(value: &str, written: &str) -> YamlValue {
    if value.is_empty() && !matches!(written, "''" | "\"\"") {
        return YamlValue::Null;
    }
    let is_plain_char = |c: char| c.is_ascii_alphanumeric() || "+-._".contains(c);
    let is_plain = !written.is_empty() && written.chars().all(is_plain_char);
    let is_typed = value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok();
    // The tree holds `4.10` as 4.1.
    let spelling = if is_plain && is_typed { written } else { value };
    YamlValue::Scalar(spelling.to_owned())
}
