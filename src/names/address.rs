//! An address that a service connects to, as `reach` takes it and as reports show it.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::fmt;
use std::str::FromStr;

/// The entry that stands for every address.
pub(crate) const ANY: &str = "any";
const WILDCARD: &str = "*.";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Address {
    Any,
    /// A lower-case name or an IP address. Without a port, it stands for all ports.
    Host {
        name: String,
        port: Option<u16>,
    },
    /// The path of a Unix socket, or `@NAME` for an abstract one.
    Socket(String),
}

/// None of these quotes a URL, which can have a password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AddressError {
    #[error("expected HOST:PORT instead of a URL, such as `localhost:6379`")]
    Url,
    #[error("the port {0} needs a host, as in `localhost:{0}`")]
    PortAlone(u16),
    #[error("invalid port `{0}`: use a number from 1 to 65535")]
    Port(String),
    #[error("invalid address `{0}`: write HOST:PORT, HOST, *.DOMAIN or the path of a socket")]
    Host(String),
}

impl Address {
    /// Clients try the spellings of the local host in any order, so they are one address.
    pub(crate) fn host(name: &str, port: Option<u16>) -> Self {
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        let name = match name.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
            Ok(ip) if ip.is_unspecified() || ip == Ipv6Addr::LOCALHOST => local_host(),
            Ok(ip) => ip.to_string(),
            Err(_) if name == "localhost" => local_host(),
            Err(_) => name,
        };
        Self::Host { name, port }
    }

    /// The server of a URL such as `http://user@registry:8081/path` or `unix:///run/docker.sock`.
    pub(crate) fn of_url(url: &str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://")?;
        if scheme == "unix" {
            return rest.parse().ok();
        }
        let authority = rest.split(['/', '?']).next()?;
        let Self::Host { name, port } = authority.rsplit('@').next()?.parse().ok()? else {
            return None;
        };
        let default_port = match scheme {
            "http" => Some(80),
            "https" => Some(443),
            _ => None,
        };
        Some(Self::Host { name, port: port.or(default_port) })
    }

    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Self::Host { name, .. } if *name == local_host())
    }

    /// Whether this entry of a setting includes an address. A lookup of a name has no port yet, so
    /// an entry for any port of that host includes it.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Any, _) => true,
            (Self::Host { name, port }, Self::Host { name: other_name, port: other_port }) => {
                let is_same_host = match name.strip_prefix('*') {
                    Some(domain) => other_name.ends_with(domain),
                    None => name == other_name,
                };
                is_same_host && port.zip(*other_port).is_none_or(|(one, other)| one == other)
            }
            _ => self == other,
        }
    }
}

fn local_host() -> String {
    Ipv4Addr::LOCALHOST.to_string()
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self::host(&address.ip().to_string(), Some(address.port()))
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.eq_ignore_ascii_case(ANY) {
            return Ok(Self::Any);
        }
        if text.starts_with(['/', '@']) || text.starts_with("./") {
            return Ok(Self::Socket(text.to_owned()));
        }
        if text.contains("://") || text.contains('@') {
            return Err(AddressError::Url);
        }
        if let Ok(port) = text.parse() {
            return Err(AddressError::PortAlone(port));
        }
        let is_ipv6 = |host: &str| host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !is_ipv6(text) => (host, Some(parse_port(port)?)),
            _ => (text, None),
        };
        let domain = host.strip_prefix(WILDCARD).unwrap_or(host);
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        let is_number = domain.chars().all(|c| c.is_ascii_digit() || c == '.');
        let is_name = if is_number {
            domain.parse::<Ipv4Addr>().is_ok()
        } else {
            !domain.starts_with('.') && domain.chars().all(is_name_char)
        };
        if !is_name && !is_ipv6(host) {
            return Err(AddressError::Host(text.escape_debug().to_string()));
        }
        Ok(Self::host(host.trim_matches(['[', ']']), port))
    }
}

fn parse_port(text: &str) -> Result<u16, AddressError> {
    let port = text.parse().ok().filter(|port| *port != 0);
    port.ok_or_else(|| AddressError::Port(text.escape_debug().to_string()))
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any => f.write_str(ANY),
            Self::Host { name, port: None } | Self::Socket(name) => f.write_str(name),
            Self::Host { name, port: Some(port) } if name.contains(':') => {
                write!(f, "[{name}]:{port}")
            }
            Self::Host { name, port: Some(port) } => write!(f, "{name}:{port}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        text.parse().expect("an address")
    }

    #[test]
    fn an_address_is_shown_in_a_form_that_can_be_pasted() {
        for (written, shown) in [
            ("LocalHost:6379", "127.0.0.1:6379"),
            ("[::1]:6379", "127.0.0.1:6379"),
            ("[::ffff:127.0.0.1]:80", "127.0.0.1:80"),
            (" Cache.Example. ", "cache.example"),
            ("[2001:DB8::1]:443", "[2001:db8::1]:443"),
            ("2001:db8::1", "2001:db8::1"),
            ("/run/a b.sock", "/run/a b.sock"),
            ("Any", "any"),
        ] {
            assert_eq!(address(written).to_string(), shown);
            assert_eq!(address(shown), address(written));
        }
    }

    #[test]
    fn an_entry_covers_only_what_it_names() {
        for (entry, other, is_covered) in [
            ("localhost:6379", "127.0.0.1:6379", true),
            ("localhost:6379", "127.0.0.1:5432", false),
            ("localhost:6379", "127.0.0.2:6379", false),
            ("cache", "cache:1", true),
            ("cache:1", "cache", true),
            ("cache", "cache.example:1", false),
            ("*.example", "a.b.example:443", true),
            ("*.example", "an-example:443", false),
            ("/run/a.sock", "/run/b.sock", false),
            ("any", "/run/b.sock", true),
        ] {
            assert_eq!(address(entry).covers(&address(other)), is_covered, "{entry} {other}");
        }
    }

    #[test]
    fn a_mistake_is_named_and_a_password_is_not() {
        for (text, expected) in [
            ("redis://:PRIVATE@cache:6379", "instead of a URL"),
            ("user:PRIVATE@cache", "instead of a URL"),
            ("6379", "`localhost:6379`"),
            ("cache:65536", "invalid port `65536`"),
            ("10.0.0.0/8", "invalid address"),
            ("*", "invalid address"),
            (".example", "*.DOMAIN"),
            ("127.0.0.1.6379", "invalid address"),
            ("", "invalid address"),
        ] {
            let error = text.parse::<Address>().expect_err(text).to_string();
            assert!(error.contains(expected) && !error.contains("PRIVATE"), "{error}");
        }
    }

    #[test]
    fn a_url_has_the_port_of_its_scheme() {
        for (url, expected) in [
            ("http://user:pass@registry/subjects", "registry:80"),
            ("postgresql://localhost:5433?user=a@b", "localhost:5433"),
            ("unix:///var/run/docker.sock", "/var/run/docker.sock"),
        ] {
            assert_eq!(Address::of_url(url), Some(address(expected)));
        }
    }
}
