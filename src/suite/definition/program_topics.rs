//! Validates the samples of a service that name their topic or are set-up messages, and its
//! registry.

use super::program::{SampleMessage, ServiceSpec};
use super::template::{self, MESSAGE_PLACEHOLDERS, TIME_PLACEHOLDERS};

impl SampleMessage {
    /// Its key, value and headers, as far as they are templates.
    pub(super) fn texts(&self) -> impl Iterator<Item = &String> {
        self.key.iter().chain(&self.value).chain(self.headers.values())
    }

    pub(crate) fn placeholders(&self) -> impl Iterator<Item = &str> {
        let names = self.texts().flat_map(|text| template::names(text));
        names.filter(|name| MESSAGE_PLACEHOLDERS.contains(name))
    }

    fn setup_error(&self) -> Option<String> {
        let is_of_event = |name: &&str| *name != "key" && !TIME_PLACEHOLDERS.contains(name);
        if let Some(name) = self.placeholders().find(is_of_event) {
            return Some(format!(
                "a set-up message is not an event, and cannot have `{{{name}}}`: use a fixed value \
                 or `{{key}}`"
            ));
        }
        let has_value = self.value.is_some() || self.base64.is_some() || self.null_value;
        (!has_value).then(|| String::from("a set-up message needs a value"))
    }
}

impl ServiceSpec {
    /// The URL is saved in suites and plans as it is written.
    pub(crate) fn registry_error(&self) -> Option<String> {
        let (login, _) = self.registry.as_ref()?.rsplit_once('@')?;
        let is_reference = login.contains("{env:") && login.ends_with('}');
        let problem = "the registry URL has a login: write its password as {env:NAME}";
        (!is_reference).then(|| problem.to_owned())
    }

    /// Describes the first mistake in the `topic` or `setup` of its samples, which may come from
    /// its `samples_file`.
    pub(crate) fn topics_error(&self, samples: &[SampleMessage]) -> Option<String> {
        let mut topics = samples.iter().filter_map(|sample| sample.topic.as_ref());
        if let Some(topic) = topics.find(|topic| !self.topics.contains(*topic)) {
            let topic = topic.escape_debug();
            return Some(format!("a sample has the topic `{topic}`: add it to `topics`"));
        }
        let mut after_first_setup = samples.iter().skip_while(|sample| !sample.setup);
        if after_first_setup.any(|sample| sample.id_of.is_some()) {
            return Some(String::from("list the set-up messages after the samples with `id_of`"));
        }
        samples.iter().filter(|sample| sample.setup).find_map(SampleMessage::setup_error)
    }
}
