//! Finds the mapping entry or list item that encloses a byte offset, for error recovery. The search
//! stops at an alias, because its content is defined elsewhere in the text.

use std::ops::Range;

use serde_saphyr::Spanned;

use super::{Node, Shape, SourceFile, YamlStep, alias_offset, span};

/// A mapping entry or a list item, identified by its first byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::suite) enum Entry {
    /// In block style. It starts at the key or the dash.
    Block { start: usize },
    /// In flow style, between brackets.
    Flow { start: usize },
}

impl Entry {
    fn start(self) -> usize {
        let (Self::Block { start } | Self::Flow { start }) = self;
        start
    }

    /// The range of the key, or of the item's first word.
    pub(in crate::suite) fn first_token(self, text: &str) -> Range<usize> {
        let rest = text[self.start()..].trim_start_matches(['-', ' ', '{']);
        let start = text.len() - rest.len();
        start..start + rest.find([':', '\n', ',', '}']).unwrap_or(rest.len())
    }
}

/// The syntax that encloses an offset in the expanded text.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::suite) struct Enclosing<'a> {
    /// The innermost entry. `None` at the root of the document.
    pub(in crate::suite) entry: Option<Entry>,
    /// The innermost key.
    pub(in crate::suite) key: Option<&'a Spanned<String>>,
    /// Whether the content comes from an alias, and so is defined elsewhere.
    pub(in crate::suite) is_aliased: bool,
}

/// A mapping that lacks a required key.
#[derive(Debug)]
pub(in crate::suite) struct IncompleteMapping<'a> {
    pub(in crate::suite) enclosing: Enclosing<'a>,
    /// The path from the root. Every list index in it is 0, because the schema ignores indexes.
    pub(in crate::suite) path: Vec<YamlStep<'a>>,
    /// The keys that the author wrote, including those that error recovery has removed.
    pub(in crate::suite) keys: Vec<&'a str>,
}

impl SourceFile {
    pub(in crate::suite) fn enclosing(&self, offset: usize) -> Enclosing<'_> {
        self.innermost(offset, |_| true)
    }

    /// The parent of the entry that begins at `start`.
    pub(in crate::suite) fn enclosing_of_entry(&self, start: usize) -> Enclosing<'_> {
        self.innermost(start, |enclosing| {
            enclosing.entry.is_some_and(|entry| entry.start() < start)
        })
    }

    /// Like `enclosing`, but a keyword that is a key, as in `kill: {…}`, means its whole mapping.
    pub(in crate::suite) fn enclosing_of_keyword(&self, start: usize) -> Enclosing<'_> {
        self.innermost(start, |enclosing| {
            enclosing.key.is_none_or(|key| span(key.defined).start != start)
        })
    }

    fn innermost(&self, offset: usize, filter: impl Fn(&Enclosing) -> bool) -> Enclosing<'_> {
        let mut levels = self.nodes_down_to(offset).into_iter().map(|(_, enclosing)| enclosing);
        levels.rfind(filter).unwrap_or_default()
    }

    /// The mapping at an offset that lacks the key `name`. A removed key counts as missing.
    pub(in crate::suite) fn mapping_without_key(
        &self,
        offset: usize,
        name: &str,
        is_removed: impl Fn(usize) -> bool,
    ) -> Option<IncompleteMapping<'_>> {
        let is_wanted =
            |key: &Spanned<String>| key.value == name && !is_removed(span(key.defined).start);
        let lacks_key = |node: &Node| node.is_map() && !node.keys().any(is_wanted);
        let has_key_here = |node: &Node| node.keys().any(|key| span(key.defined).start == offset);
        let nodes = self.nodes_down_to(offset);
        let exact = nodes.iter().rposition(|(node, _)| lacks_key(node) && has_key_here(node));
        let depth = exact.or_else(|| nodes.iter().rposition(|(node, _)| lacks_key(node)))?;
        let mut path = Vec::new();
        for ((parent, _), (_, child)) in nodes.iter().zip(&nodes[1..]).take(depth) {
            path.push(match child.key {
                Some(key) if parent.is_map() => YamlStep::Key(&key.value),
                _ => YamlStep::Item(0),
            });
        }
        let (mapping, enclosing) = nodes[depth];
        let keys = mapping.keys().map(|key| key.value.as_str()).collect();
        Some(IncompleteMapping { enclosing, path, keys })
    }

    /// The nodes from the root down to an offset.
    fn nodes_down_to(&self, offset: usize) -> Vec<(&Node, Enclosing<'_>)> {
        let text = self.mapped.text();
        let mut nodes = vec![(&self.tree, Enclosing::default())];
        while let Some((node, enclosing)) = nodes.last().copied()
            && !enclosing.is_aliased
            && let Some(child) = node.child_at(text, offset, enclosing)
        {
            nodes.push(child);
        }
        nodes
    }
}

impl Node {
    fn keys(&self) -> impl Iterator<Item = &Spanned<String>> {
        let entries = if let Shape::Map(entries) = &self.shape { &entries[..] } else { &[] };
        entries.iter().map(|(key, _)| key)
    }

    pub(super) fn is_map(&self) -> bool {
        matches!(self.shape, Shape::Map(_))
    }

    /// The child at an offset, or the last one before it.
    fn child_at<'a>(
        &'a self,
        text: &str,
        offset: usize,
        outer: Enclosing<'a>,
    ) -> Option<(&'a Self, Enclosing<'a>)> {
        let is_flow = text[self.span.start..].starts_with(['{', '[']);
        let entry_at = |start| if is_flow { Entry::Flow { start } } else { Entry::Block { start } };
        match &self.shape {
            Shape::Map(entries) => {
                let mut written = entries.iter().filter(|(key, _)| alias_offset(key).is_none());
                let (key, node) = written.rfind(|(key, _)| span(key.defined).start <= offset)?;
                let entry = Some(entry_at(span(key.defined).start));
                let is_aliased = node.alias_offset.is_some();
                Some((node, Enclosing { entry, key: Some(key), is_aliased }))
            }
            Shape::List(items) => {
                let mut written = items.iter().filter(|item| item.alias_offset.is_none());
                let item = written.rfind(|item| item.span.start <= offset)?;
                let dash = text[..item.span.start].rfind('-').filter(|_| !is_flow);
                let entry = Some(entry_at(dash.unwrap_or(item.span.start)));
                Some((item, Enclosing { entry, ..outer }))
            }
            Shape::Scalar(_) => None,
        }
    }
}
