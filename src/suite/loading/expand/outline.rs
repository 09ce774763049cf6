//! Parses unexpanded YAML into a tree with exact byte ranges, scalar styles, anchors and aliases.
//! Invalid text has no outline: the strict parser reports its errors.

use std::collections::BTreeMap;
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle, StructureStyle};

use crate::suite::loading::parse::{MAX_DEPTH, MAX_NODES};

#[derive(Debug)]
pub(super) struct Outline {
    pub(super) root: Node,
    pub(super) anchors: Vec<AnchorName>,
    pub(super) aliases: Vec<Alias>,
    /// The start of each node that has a YAML tag.
    pub(super) tagged: Vec<Range<usize>>,
}

/// The name in an anchor or an alias.
#[derive(Debug, Clone)]
pub(super) struct AnchorName {
    /// Without the `&` or `*`.
    pub(super) text: String,
    /// With the `&` or `*`.
    pub(super) range: Range<usize>,
}

#[derive(Debug)]
pub(super) struct Alias {
    pub(super) name: AnchorName,
    /// The range of its anchor, if that is in the same file.
    pub(super) anchor: Option<Range<usize>>,
}

#[derive(Debug)]
pub(super) struct Node {
    pub(super) range: Range<usize>,
    pub(super) anchor: Option<String>,
    pub(super) content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    Map(StructureStyle, Vec<(Node, Node)>),
    List(StructureStyle, Vec<Node>),
    Scalar(String, ScalarStyle),
    Alias,
}

impl Node {
    /// The key and the value of a mapping's entry.
    pub(super) fn entry(&self, name: &str) -> Option<(&Self, &Self)> {
        let (key, value) = self.entries().iter().find(|(key, _)| key.scalar() == Some(name))?;
        Some((key, value))
    }

    pub(super) fn entry_index(&self, name: &str) -> Option<usize> {
        self.entries().iter().position(|(key, _)| key.scalar() == Some(name))
    }

    pub(super) fn get(&self, name: &str) -> Option<&Self> {
        self.entry(name).map(|(_, value)| value)
    }

    pub(super) fn entries(&self) -> &[(Self, Self)] {
        match &self.content {
            Content::Map(_, entries) => entries,
            _ => &[],
        }
    }

    pub(super) fn items(&self) -> Option<&[Self]> {
        match &self.content {
            Content::List(_, items) => Some(items),
            _ => None,
        }
    }

    pub(super) fn scalar(&self) -> Option<&str> {
        match &self.content {
            Content::Scalar(text, _) => Some(text),
            _ => None,
        }
    }
}

/// Replaces each `${name}` with a plain word of the same length, because its braces would end an
/// unquoted scalar in a flow collection.
pub(super) fn mask_variables(text: &str) -> String {
    let mut masked = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find("${") {
        masked.push_str(&rest[..start]);
        masked.push_str("$_");
        rest = &rest[start + 2..];
        // An invalid name is masked too, so that its problem points at the name itself.
        let inside = rest.split(['\n', ',', '{', '"', '\'']).next().unwrap_or_default();
        if let Some(close) = inside.find('}') {
            let mask = |c: char| if c.is_ascii() && !is_name_char(c) { '_' } else { c };
            masked.extend(rest[..=close].chars().map(mask));
            rest = &rest[close + 1..];
        }
    }
    masked + rest
}

/// Whether a variable name might contain this character. Expansion applies the exact rule.
pub(super) fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == '_'
}

/// Parses a masked text that has exactly one document, within the strict parser's limits.
pub(super) fn parse(masked: &str) -> Option<Outline> {
    let options = granit_parser::options! {
        emit_anchor_events: true,
        emit_unresolved_aliases: true,
    };
    let mut reader = Reader {
        text: masked,
        parser: Parser::new_from_str_with_options(masked, options),
        anchors_by_id: BTreeMap::new(),
        aliases: Vec::new(),
        tagged: Vec::new(),
        node_count: 0,
    };
    let root = reader.read_document()?;
    let Reader { anchors_by_id, aliases, tagged, .. } = reader;
    Some(Outline { root, anchors: anchors_by_id.into_values().collect(), aliases, tagged })
}

struct Reader<'t> {
    text: &'t str,
    parser: Parser<'t, granit_parser::StrInput<'t>>,
    anchors_by_id: BTreeMap<usize, AnchorName>,
    aliases: Vec<Alias>,
    tagged: Vec<Range<usize>>,
    node_count: usize,
}

impl<'t> Reader<'t> {
    fn read_document(&mut self) -> Option<Node> {
        loop {
            match self.next_event()?.0 {
                Event::StreamStart { .. } => {}
                Event::DocumentStart { .. } => break,
                _ => return None,
            }
        }
        let (event, range) = self.next_event()?;
        let root = self.read_node(event, range, 0)?;
        matches!(self.next_event()?.0, Event::DocumentEnd { .. }).then_some(())?;
        matches!(self.next_event()?.0, Event::StreamEnd { .. }).then_some(root)
    }

    /// Skips comments.
    fn next_event(&mut self) -> Option<(Event<'t>, Range<usize>)> {
        loop {
            let (event, span) = self.parser.next_event()?.ok()?;
            if !matches!(event, Event::Comment { .. }) {
                return Some((event, span.byte_range()?));
            }
        }
    }

    /// Reads the anchor of the node that has just started, if it has one.
    fn read_anchor(&mut self) -> Option<String> {
        loop {
            match self.parser.peek()? {
                Ok((Event::Comment { .. }, _)) => self.parser.next_event(),
                Ok((Event::Anchor { .. }, _)) => break,
                _ => return None,
            };
        }
        let (Event::Anchor { anchor_id, name, .. }, range) = self.next_event()? else {
            return None;
        };
        self.anchors_by_id.insert(anchor_id, AnchorName { text: name.to_string(), range });
        Some(name.into_owned())
    }

    fn read_node(&mut self, event: Event<'t>, range: Range<usize>, depth: usize) -> Option<Node> {
        self.node_count += 1;
        if self.node_count > MAX_NODES || depth > MAX_DEPTH {
            return None;
        }
        if event.tag().is_some() {
            self.tagged.push(range.clone());
        }
        let anchor = match &event {
            Event::Alias { .. } | Event::UnresolvedAlias { .. } => None,
            _ => self.read_anchor(),
        };
        let (range, content) = match event {
            Event::Scalar { value, style, .. } => {
                (range, Content::Scalar(value.into_owned(), style))
            }
            Event::Alias { anchor_id, .. } => {
                let text = self.text.get(range.start + 1..range.end)?.to_owned();
                let name = AnchorName { text, range: range.clone() };
                let anchor = self.anchors_by_id.get(&anchor_id).map(|anchor| anchor.range.clone());
                self.aliases.push(Alias { name, anchor });
                (range, Content::Alias)
            }
            Event::UnresolvedAlias { name, .. } => {
                let name = AnchorName { text: name.into_owned(), range: range.clone() };
                self.aliases.push(Alias { name, anchor: None });
                (range, Content::Alias)
            }
            Event::MappingStart { style, .. } => {
                let (extent, children) = self.read_children(range, style, depth)?;
                let mut children = children.into_iter();
                let entries = std::iter::from_fn(|| children.next().zip(children.next()));
                (extent, Content::Map(style, entries.collect()))
            }
            Event::SequenceStart { style, .. } => {
                let (extent, items) = self.read_children(range, style, depth)?;
                (extent, Content::List(style, items))
            }
            _ => return None,
        };
        Some(Node { range, anchor, content })
    }

    /// Reads the rest of a list, or the alternating keys and values of a mapping.
    fn read_children(
        &mut self,
        mut extent: Range<usize>,
        style: StructureStyle,
        depth: usize,
    ) -> Option<(Range<usize>, Vec<Node>)> {
        let mut children = Vec::new();
        loop {
            let (event, range) = self.next_event()?;
            if matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. }) {
                return Some((close(extent, &range, style), children));
            }
            let child = self.read_node(event, range, depth + 1)?;
            extent.end = extent.end.max(child.range.end);
            children.push(child);
        }
    }
}

/// Extends a collection over its closing bracket. A block collection has none, and its end event
/// lies at the start of the next node.
fn close(extent: Range<usize>, end_event: &Range<usize>, style: StructureStyle) -> Range<usize> {
    match style {
        StructureStyle::Flow => extent.start..extent.end.max(end_event.end),
        _ => extent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masking_preserves_byte_offsets() {
        for (text, expected) in [
            ("{a: ${n}, b: ${ü:-5}}", "{a: $_n_, b: $_ü_-5_}"),
            ("$${n} $$$ ${", "$$_n_ $$$ $_"),
            ("${a${b} ${a\n}", "$_a$_b_ $_a\n}"),
        ] {
            assert_eq!(mask_variables(text), expected);
            assert_eq!(mask_variables(text).len(), text.len());
        }
    }

    #[test]
    fn nodes_have_the_ranges_of_their_text() {
        let text =
            "a: &x [1, {b: 2} ]  # c\nd:\n  - &y\n    e: |\n      f\n  # c\n  - *x\n  - *z\n";
        let Outline { root, anchors, aliases, .. } = parse(text).unwrap();
        assert_eq!(&text[root.get("a").unwrap().range.clone()], "[1, {b: 2} ]");
        let items = root.get("d").unwrap().items().unwrap();
        assert_eq!(text[items[0].range.clone()].trim_end(), "e: |\n      f");
        assert_eq!(items[0].anchor.as_deref(), Some("y"));
        assert_eq!(&text[items[1].range.clone()], "*x");
        let anchors: Vec<&str> = anchors.iter().map(|name| name.text.as_str()).collect();
        assert_eq!(anchors, ["x", "y"]);
        let resolved: Vec<bool> = aliases.iter().map(|alias| alias.anchor.is_some()).collect();
        assert_eq!(resolved, [true, false]);
    }

    #[test]
    fn deep_large_or_multi_document_text_has_no_outline() {
        assert!(parse(&"[".repeat(40)).is_none());
        assert!(parse(&("[".repeat(40) + &"]".repeat(40))).is_none());
        assert!(parse(&"- a\n".repeat(60_000)).is_none());
        assert!(parse("a: 1\n---\nb: 2\n").is_none());
    }
}
