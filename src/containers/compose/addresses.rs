//! Finds the addresses of other services in a service's settings. Many Compose files have no
//! `depends_on`, and do not declare the ports that containers use among themselves.

use std::collections::BTreeSet;

use super::project::{Project, Service};

/// A variable with one of these in its name can hold a bare host name.
const HOST_WORDS: [&str; 4] = ["HOST", "ADDR", "SERVER", "BROKER"];

impl Project {
    /// Whether `client` declares that it needs `server`, or has its address.
    pub(crate) fn uses(&self, client: &Service, server: &Service) -> bool {
        let is_linked = |link: &String| link.split(':').next() == Some(server.name.as_str());
        let hosts = self.host_names(server);
        let is_host_variable = |(name, value): (&str, &str)| {
            hosts.contains(value)
                && HOST_WORDS.iter().any(|word| name.to_uppercase().contains(word))
        };
        client.depends_on.contains_key(&server.name)
            || client.links.iter().any(is_linked)
            || client.variables().any(is_host_variable)
            || settings(client).any(|text| !addresses_in(text, &hosts).is_empty())
    }

    /// The ports that a service declares, and those that follow its name in any service's settings.
    pub(super) fn ports_of(&self, server: &Service) -> BTreeSet<u16> {
        let mut ports: BTreeSet<u16> = server.ports.iter().map(|port| port.target).collect();
        let exposed = server.expose.iter().filter_map(|port| port.split('/').next());
        ports.extend(exposed.filter_map(|port| port.parse::<u16>().ok()));
        let hosts = self.host_names(server);
        for text in self.services.values().flat_map(settings) {
            ports.extend(addresses_in(text, &hosts).into_iter().flatten());
        }
        ports
    }
}

fn settings(service: &Service) -> impl Iterator<Item = &str> {
    service.variables().map(|(_, value)| value).chain(service.arguments())
}

/// The port, if any, of each address with one of these hosts. A bare word is not an address,
/// because a topic or a database often has the name of a service.
fn addresses_in(text: &str, hosts: &BTreeSet<String>) -> Vec<Option<u16>> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let mut ports = Vec::new();
    for (offset, host) in hosts.iter().flat_map(|host| text.match_indices(host.as_str())) {
        let before = &text[..offset];
        let after = &text[offset + host.len()..];
        // In `postgres://postgres:1234@db`, the first two names are a scheme and a user.
        let authority = after.split(['/', ',', ' ']).next().unwrap_or_default();
        if before.ends_with(is_name_char)
            || after.starts_with(is_name_char)
            || authority.contains('@')
        {
            continue;
        }
        let digits =
            after.strip_prefix(':').and_then(|rest| rest.split(|c| !is_name_char(c)).next());
        let port = digits.and_then(|digits| digits.parse::<u16>().ok());
        if port.is_some() || ["//", "@", "host=", "Host="].iter().any(|mark| before.ends_with(mark))
        {
            ports.push(port);
        }
    }
    ports
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_host_in_an_address_counts() {
        let hosts = BTreeSet::from([String::from("redis")]);
        for (text, expected) in [
            ("redis://redis:6380/0", vec![Some(6380)]),
            ("redis://redis:1234@redis", vec![None]),
            ("a:1,redis:2,redis:3", vec![Some(2), Some(3)]),
            ("redis://redis:1234@cache/redis", vec![]),
            ("http://redis.example.com http://my-redis:80", vec![]),
            ("redis", vec![]),
        ] {
            assert_eq!(addresses_in(text, &hosts), expected, "{text}");
        }
    }
}
