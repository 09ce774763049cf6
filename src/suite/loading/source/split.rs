//! Separates the two forms of a value that is either a scalar or a mapping. A type that accepted
//! both would get its scalars as numbers, and so read the version `4.10` as 4.1.

use serde_saphyr::Spanned;

use super::{Node, Shape, SourceFile};

impl SourceFile {
    /// A copy without the mappings at `SECTION.NAME.KEY`, and a copy that has only those. `None` if
    /// there are none.
    pub(in crate::suite) fn split_off_mappings(&self, sections: &[&str]) -> Option<(Self, Self)> {
        let mut others = Self { is_rewritten: true, ..self.clone() };
        let mut mappings = others.clone();
        let mut has_mapping = false;
        for group in groups(&mut others.tree, sections) {
            has_mapping |= group.iter().any(|(_, value)| value.is_map());
            group.retain(|(_, value)| !value.is_map());
        }
        for group in groups(&mut mappings.tree, sections) {
            group.retain(|(_, value)| value.is_map());
        }
        let root = mappings.tree.entries_mut()?;
        root.retain(|(key, _)| sections.contains(&key.value.as_str()));
        has_mapping.then_some((others, mappings))
    }
}

type Entries = Vec<(Spanned<String>, Node)>;

impl Node {
    fn entries_mut(&mut self) -> Option<&mut Entries> {
        match &mut self.shape {
            Shape::Map(entries) => Some(entries),
            _ => None,
        }
    }
}

/// The mappings at `SECTION.NAME`.
fn groups<'a>(root: &'a mut Node, sections: &[&str]) -> Vec<&'a mut Entries> {
    let mut groups = Vec::new();
    for (key, section) in root.entries_mut().into_iter().flatten() {
        if sections.contains(&key.value.as_str()) {
            let named = section.entries_mut().into_iter().flatten();
            groups.extend(named.filter_map(|(_, group)| group.entries_mut()));
        }
    }
    groups
}
