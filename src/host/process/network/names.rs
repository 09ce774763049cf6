//! Answers the DNS queries of a closed network. An allowed name gets its real addresses, and any
//! other a stand-in on the loopback, so that a refusal can name the host that was meant.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::sync::LazyLock;

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Packet, PacketFlag, QTYPE, ResourceRecord, TYPE};

use crate::names::address::Address;

pub(super) const DNS_PORT: u16 = 53;
const FIRST_STAND_IN: Ipv4Addr = Ipv4Addr::new(127, 83, 0, 1);
const TTL_S: u32 = 60;

/// The names and addresses that one filter's processes know.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// The name under which each address was found.
    by_ip: BTreeMap<IpAddr, String>,
    /// The real addresses of allowed names.
    resolved: BTreeMap<String, Vec<IpAddr>>,
}

/// A query for the addresses or the servers of a name.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Lookup {
    pub(super) name: String,
    kind: TYPE,
}

impl Lookup {
    /// `None` for any other query, such as a reverse lookup, which leads to no connection.
    pub(super) fn parse(query: &[u8]) -> Option<Self> {
        let question = Packet::parse(query).ok()?.questions.pop()?;
        let QTYPE::TYPE(kind @ (TYPE::A | TYPE::AAAA | TYPE::SRV)) = question.qtype else {
            return None;
        };
        Some(Self { name: question.qname.to_string().to_ascii_lowercase(), kind })
    }

    /// Whether it asks for this machine, whose ports are decided by their owners.
    pub(super) fn is_local(&self) -> bool {
        let host_name = nix::unistd::gethostname().unwrap_or_default().to_ascii_lowercase();
        spellings(&self.name).any(|name| host_name == name || name == "localhost")
    }
}

/// A name as it was asked for, and without each search domain that the resolver may have added.
pub(super) fn spellings(name: &str) -> impl Iterator<Item = &str> {
    static SEARCH_DOMAINS: LazyLock<Vec<String>> = LazyLock::new(|| {
        let settings = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        let lists = settings.lines().filter_map(|line| line.strip_prefix("search"));
        lists.flat_map(str::split_whitespace).map(str::to_ascii_lowercase).collect()
    });
    let short_names = SEARCH_DOMAINS.iter().filter_map(move |domain| {
        name.strip_suffix(domain.trim_end_matches('.'))?.strip_suffix('.')
    });
    [name].into_iter().chain(short_names)
}

/// The response to a query, with those of the addresses that are of the requested kind.
pub(super) fn response_to(query: &[u8], addresses: &[IpAddr]) -> Option<Vec<u8>> {
    let mut response = Packet::parse(query).ok()?.into_reply();
    response.set_flags(PacketFlag::RECURSION_AVAILABLE);
    let question = response.questions.first()?.clone();
    for address in addresses {
        let data = match (*address, question.qtype) {
            (IpAddr::V4(ip), QTYPE::TYPE(TYPE::A)) => RData::A(ip.into()),
            (IpAddr::V6(ip), QTYPE::TYPE(TYPE::AAAA)) => RData::AAAA(ip.into()),
            _ => continue,
        };
        response.answers.push(ResourceRecord::new(question.qname.clone(), CLASS::IN, TTL_S, data));
    }
    response.build_bytes_vec_compressed().ok()
}

impl Names {
    /// The real addresses of an allowed name, as the runner resolves it.
    pub(super) fn resolve(&mut self, name: &str) -> Vec<IpAddr> {
        if let Some(known) = self.resolved.get(name) {
            return known.clone();
        }
        let found = (name, 0).to_socket_addrs().into_iter().flatten();
        let addresses = Vec::from_iter(found.map(|address| address.ip()));
        // The ports of this machine keep their own name.
        let remote = addresses.iter().filter(|ip| !ip.is_loopback());
        self.by_ip.extend(remote.map(|ip| (*ip, name.to_owned())));
        self.resolved.insert(name.to_owned(), addresses.clone());
        addresses
    }

    /// The addresses of all allowed names that an entry covers, and that were resolved so far.
    pub(super) fn leads_to(&self, entry: &Address, destination: SocketAddr) -> bool {
        self.resolved.iter().any(|(name, addresses)| {
            addresses.contains(&destination.ip())
                && entry.covers(&Address::host(name, Some(destination.port())))
        })
    }

    pub(super) fn stand_in_for(&mut self, name: &str) -> IpAddr {
        if let Some((ip, _)) = self.by_ip.iter().find(|(_, known)| *known == name) {
            return *ip;
        }
        let ip = Ipv4Addr::from_bits(FIRST_STAND_IN.to_bits() + self.by_ip.len() as u32);
        self.by_ip.insert(ip.into(), name.to_owned());
        ip.into()
    }

    /// The name that a process has used for an address, if it has asked for one.
    pub(super) fn name_of(&self, ip: IpAddr) -> Option<&str> {
        self.by_ip.get(&ip).map(String::as_str)
    }
}
