//! The generated names that only one unit has. A service can make them part of any other text.

/// Each name, with the placeholder that stands for it in every unit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UniqueNames(pub(crate) Vec<(String, &'static str)>);

impl UniqueNames {
    /// The spelling of a text that is the same in every unit.
    pub(crate) fn normalize(&self, text: &str) -> String {
        let mut normalized = text.to_owned();
        for (name, placeholder) in &self.0 {
            if normalized.contains(name.as_str()) {
                normalized = normalized.replace(name.as_str(), placeholder);
            }
        }
        normalized
    }
}

/// The texts before and after the first `part` that no letter or digit touches.
pub(crate) fn split_around<'a>(name: &'a str, part: &str) -> Option<(&'a str, &'a str)> {
    name.match_indices(part).find_map(|(start, _)| {
        let before = &name[..start];
        let after = &name[start + part.len()..];
        let is_in_word =
            before.ends_with(char::is_alphanumeric) || after.starts_with(char::is_alphanumeric);
        (!is_in_word).then_some((before, after))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_replaced_wherever_it_is() {
        let names =
            UniqueNames(vec![("u7-orders".into(), "{topic}"), ("u7-work".into(), "{group}")]);
        let normalized = names.normalize("changelog__u7-work--u7-orders--default");
        assert_eq!(normalized, "changelog__{group}--{topic}--default");
    }

    #[test]
    fn a_part_of_a_word_does_not_split_a_name() {
        assert_eq!(split_around("network-work-server", "work"), Some(("network-", "-server")));
        assert_eq!(split_around("worker", "work"), None);
    }
}
