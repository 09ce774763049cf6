//! Chooses the dependencies that get a proxy and the clients that use it, and reads what the runner
//! needs to log in to such a server.

use std::collections::BTreeMap;

use super::project::{Project, Service};
use super::purpose::Purpose;
use super::stack::Stack;
use super::words::words_of;

impl Stack {
    /// A schema registry has no part in handling an event.
    pub(crate) fn is_proxied(&self, dependency: &Service) -> bool {
        matches!(self.project.purpose(dependency), Purpose::Server | Purpose::Application)
            && !self.is_presumed_job(dependency)
            && !dependency.is_schema_registry()
            && !self.aliases_of(dependency).is_empty()
    }

    /// The members of a cluster must see each other's own addresses.
    pub(super) fn uses_proxies(&self, client: &Service) -> bool {
        self.dependencies().all(|dependency| dependency.name != client.name)
            || self.project.purpose(client) == Purpose::Application
    }
}

impl Project {
    /// Whether it is sure to listen. With another service to work on, it may be a client.
    pub(crate) fn is_standalone_server(&self, service: &Service) -> bool {
        let mut others = self.services.values().filter(|other| other.name != service.name);
        self.purpose(service) == Purpose::Server && !others.any(|other| self.uses(service, other))
    }

    /// As in the official images, `NAME_FILE` gives the value of `NAME`.
    pub(crate) fn resolved_variables(&self, service: &Service) -> BTreeMap<String, String> {
        let from_files = service.variables().filter_map(|(name, path)| {
            let name = name.strip_suffix("_FILE")?;
            Some((name.to_owned(), self.mounted_text(service, path)?.trim_end().to_owned()))
        });
        from_files.chain(service.owned_variables()).collect()
    }

    /// The text of the mounted files that its command names.
    pub(crate) fn config_files(&self, service: &Service) -> Vec<String> {
        let words = service.arguments().flat_map(|argument| argument.split([' ', '=']));
        words.filter_map(|path| self.mounted_text(service, path)).collect()
    }
}

impl Service {
    pub(crate) fn has_image_word(&self, words: &[&str]) -> bool {
        words_of(self.software()).iter().any(|word| words.contains(&word.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::host::containers::compose::stack::Selection;

    #[test]
    fn only_stores_get_a_proxy() {
        let project = json!({"name": "shop", "services": {
            "kafka": {"image": "apache/kafka"},
            "mongo": {"image": "mongo", "ports": [{"published": "27017", "target": 27017}]},
            "schemas": {"image": "confluentinc/cp-schema-registry"},
            "cache": {"image": "memcached", "expose": ["11211/udp"]},
            "traces": {"image": "jaegertracing/all-in-one"},
        }});
        let project = Arc::new(Project::parse(&project.to_string()).expect("a project"));
        let stack = Stack::select(Arc::clone(&project), &Selection::default()).expect("a stack");
        let proxied = project.services.values().filter(|service| stack.is_proxied(service));
        let names = Vec::from_iter(proxied.map(|service| service.name.as_str()));
        assert_eq!(names, ["cache", "mongo"]);
        assert!(!stack.uses_proxies(&project.services["mongo"]));
    }
}
