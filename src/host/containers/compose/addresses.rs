//! Finds the addresses of other services in a service's settings. Many Compose files have no
//! `depends_on`, and do not declare the ports that containers use among themselves.

use std::collections::BTreeSet;

use super::project::{Project, Service};

/// A variable with one of these in its name can hold a bare host name.
const HOST_WORDS: [&str; 5] = ["HOST", "ADDR", "SERVER", "BROKER", "CONNECTIONSTRING"];
/// So can a key, an option or a variable that ends with one of these, or with its plural.
const HOST_KEY_ENDINGS: &str = "host hostname addr address addresses server servername broker \
    datasource endpoint contactpoint node seed peer url uri dsn connection connectionstring tcp";

impl Project {
    /// Whether `client` declares that it needs `server`, or has its address.
    pub(crate) fn uses(&self, client: &Service, server: &Service) -> bool {
        client.depends_on.contains_key(&server.name) || self.has_address(client, server)
    }

    pub(super) fn has_address(&self, client: &Service, server: &Service) -> bool {
        let is_linked = |link: &String| link.split(':').next() == Some(server.name.as_str());
        client.links.iter().any(is_linked) || !client.addresses(&self.host_names(server)).is_empty()
    }

    /// The ports that a service declares, and those that any service's settings give it.
    pub(crate) fn ports_of(&self, server: &Service) -> BTreeSet<u16> {
        let hosts = self.host_names(server);
        let named = self.services.values().flat_map(|client| client.addresses(&hosts));
        server.declared_ports().chain(named.flatten()).collect()
    }
}

impl Service {
    /// The port, if any, of each address in its variables and its command with one of these hosts.
    pub(super) fn addresses(&self, hosts: &BTreeSet<String>) -> Vec<Option<u16>> {
        let mut ports = addresses_in(&self.command_line(), hosts);
        for (name, value) in self.variables() {
            ports.extend(addresses_in(value, hosts));
            if !value.split([',', ';', ' ']).any(|item| hosts.contains(item)) {
                continue;
            }
            let upper_case = name.to_uppercase();
            if is_host_key(name) || HOST_WORDS.iter().any(|word| upper_case.contains(word)) {
                let port = self.variable(&name.replace("HOST", "PORT"));
                ports.push(port.and_then(leading_port));
            }
        }
        ports
    }
}

/// The port, if any, of each address with one of these hosts. A bare word is not an address,
/// because a topic or a database often has the name of a service.
pub(super) fn addresses_in(text: &str, hosts: &BTreeSet<String>) -> Vec<Option<u16>> {
    let is_delimiter = |c: char| c.is_whitespace() || ";\"'".contains(c);
    let mut ports = Vec::new();
    for (offset, host) in hosts.iter().flat_map(|host| text.match_indices(host.as_str())) {
        let before = text[..offset].rsplit('\n').next().unwrap_or_default();
        let after = text[offset + host.len()..].lines().next().unwrap_or_default();
        // In `postgres://postgres:1234@db`, the first two names are a scheme and a user.
        let authority = after.split(|c| is_delimiter(c) || "/,?".contains(c)).next();
        let is_login = authority.is_some_and(|authority| authority.contains('@'));
        let is_scheme = after.starts_with("://") || after.starts_with('+');
        let is_part = before.ends_with(is_name_char) || after.starts_with(is_name_char);
        if is_login || is_scheme || is_part {
            continue;
        }
        let port = after.strip_prefix(':').and_then(leading_port);
        // In a list, the mark or the key comes before the first host.
        let before = match before.strip_suffix(',') {
            Some(list) => list.trim_end_matches(|c| is_name_char(c) || ",:".contains(c)),
            None => before,
        };
        let login = before.strip_suffix('@').and_then(|rest| rest.rsplit(is_delimiter).next());
        if port.is_some() || before.ends_with("//") || login.is_some_and(|text| !text.is_empty()) {
            ports.push(port);
        } else if follows_host_key(before) && !after.starts_with('=') {
            ports.push(keyword_port(after).or_else(|| keyword_port(before)));
        }
    }
    ports
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "._-".contains(c)
}

/// Matches `Data Source=`, `"host": "`, `--host `, `nc -z `, `tcp(` and `getenv("DB_HOST", "`.
fn follows_host_key(before: &str) -> bool {
    let key = before.trim_end_matches(|c: char| " =:\"'[(,|?".contains(c));
    let last_word = key.rsplit(' ').next().unwrap_or_default();
    let is_prose = before[key.len()..].trim().is_empty() && !last_word.starts_with('-');
    ["-h", "-z"].contains(&last_word) || !is_prose && is_host_key(key)
}

fn is_host_key(key: &str) -> bool {
    let letters = key.to_lowercase().replace([' ', '_', '-', '.'], "");
    let singular = letters.strip_suffix('s').unwrap_or(&letters);
    HOST_KEY_ENDINGS.split(' ').any(|end| letters.ends_with(end) || singular.ends_with(end))
}

/// Reads `;Port=8000` and ` port=5433`.
fn keyword_port(text: &str) -> Option<u16> {
    let mut pairs = text.split([';', ' ', ',', '&']).filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(key, _)| key.eq_ignore_ascii_case("port"))?;
    leading_port(value)
}

fn leading_port(text: &str) -> Option<u16> {
    text.split(|c| !is_name_char(c)).next()?.parse().ok().filter(|port| *port != 0)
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
            ("mongodb://a:1,redis/shop", vec![None]),
            ("Server=redis;Port=8000;Password=p@ss", vec![Some(8000)]),
            ("port=5433 host=redis dbname=redis", vec![Some(5433)]),
            ("Data Source=redis;User Id=redis", vec![None]),
            ("me:secret@tcp(redis)/shop", vec![None]),
            ("load -h redis --topic redis", vec![None]),
            (r#"{"host": "redis", "type": "redis"}"#, vec![None]),
            ("url=redis://redis:1234@cache/redis", vec![]),
            ("http://redis.example.com http://my-redis:80", vec![]),
            ("import '@redis/client'; log('the server redis')", vec![]),
            ("redis", vec![]),
        ] {
            assert_eq!(addresses_in(text, &hosts), expected, "{text}");
        }
    }
}
