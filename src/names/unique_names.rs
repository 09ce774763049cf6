//! The generated names that only one unit has. A service can make them part of any other text.

/// Each name, with the placeholder that stands for it in every unit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UniqueNames(pub(crate) Vec<(String, &'static str)>);

impl UniqueNames {
    /// The source topics and groups of the run's units that a text quotes, in a generated suite.
    pub(crate) fn quoted_in(text: &str, run_id: &str) -> Self {
        let run_tag = format!("ap-{run_id}-");
        let mut names = Vec::new();
        for rest in text.split(run_tag.as_str()).skip(1) {
            let unit = String::from_iter(rest.chars().take_while(char::is_ascii_alphanumeric));
            let tag = format!("{run_tag}{unit}");
            names.push((format!("persistent://public/{tag}/orders"), "{topic}"));
            names.push((format!("public/{tag}/orders"), "{topic}"));
            names.push((format!("{tag}-orders"), "{topic}"));
            names.push((format!("{tag}-work"), "{group}"));
        }
        Self(names)
    }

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
    fn only_the_names_of_this_run_are_found_in_a_quotation() {
        let text = "ap-7-u005-work may not read ap-7-u005-orders.DLT or ap-8-u005-orders";
        let normalized = UniqueNames::quoted_in(text, "7").normalize(text);
        assert_eq!(normalized, "{group} may not read {topic}.DLT or ap-8-u005-orders");
    }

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
