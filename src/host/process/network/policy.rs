//! Decides which destinations a closed network lets a process reach, and reports the others.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use super::names::{self, Lookup, Names};
use super::request::Destination;
use super::{ClosedNetwork, own_servers};
use crate::host::process::sockets::Transport;
use crate::names::address::Address;

/// The sockets on which the C library looks up users and groups.
const USER_DATABASES: [&str; 3] = ["/var/lib/sss/pipes/nss", "/run/systemd/userdb", "/run/nslcd"];
/// The sockets on which it would look up hosts. It goes on to DNS, where the name can be seen.
const HOST_DATABASES: [&str; 3] = ["/run/nscd", "/run/systemd/resolve", "/run/avahi-daemon"];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Access {
    Open,
    /// `None` if the refusal is of no interest to the user.
    Closed(Option<Address>),
}

/// The process that makes a call.
pub(super) struct Caller {
    /// Its folder in `/proc`.
    pub(super) folder: PathBuf,
    /// A container has none of the host's files, so a socket with a path is its own.
    pub(super) is_in_container: bool,
}

impl Caller {
    pub(super) fn program(&self) -> String {
        let name = std::fs::read(self.folder.join("comm")).unwrap_or_default();
        String::from_utf8_lossy(&name).trim_end().to_owned()
    }
}

pub(super) struct Policy {
    network: ClosedNetwork,
    names: Names,
}

impl Policy {
    pub(super) fn new(network: ClosedNetwork) -> Self {
        Self { network, names: Names::default() }
    }

    pub(super) fn decide(
        &mut self,
        destination: &Destination,
        transport: Transport,
        caller: &Caller,
    ) -> Access {
        match destination {
            Destination::Ip(address) => self.decide_ip(*address, transport),
            Destination::Path(_) if caller.is_in_container => Access::Open,
            Destination::Path(path) => {
                let directory = std::fs::read_link(caller.folder.join("cwd")).unwrap_or_default();
                self.decide_path(&directory.join(path))
            }
            Destination::Abstract(name) => {
                let is_own = own_servers::has_abstract_name(name);
                self.decide_by_name(Address::Socket(format!("@{name}")), is_own)
            }
            Destination::Family(family) => {
                Access::Closed(Some(Address::Socket(format!("@address-family-{family}"))))
            }
        }
    }

    pub(super) fn report(&self, address: &Address, program: &str) {
        let is_ignored_as = |address: &Address| covers(&self.network.ignored, address);
        let is_ignored = match address {
            Address::Host { name, port } => {
                names::spellings(name).any(|name| is_ignored_as(&Address::host(name, *port)))
            }
            _ => is_ignored_as(address),
        };
        self.network.observer.note_refused(address, program, is_ignored);
    }

    /// The addresses with which a lookup is answered. One that is refused is reported at once,
    /// because some resolvers do not take the answer, and then never connect.
    pub(super) fn answer(&mut self, lookup: &Lookup, program: &str) -> Vec<IpAddr> {
        if lookup.is_local() {
            return vec![Ipv4Addr::LOCALHOST.into()];
        }
        if let Some(name) = self.allowed_spelling(lookup) {
            return self.names.resolve(name);
        }
        self.report(&Address::host(&lookup.name, None), program);
        vec![self.names.stand_in_for(&lookup.name)]
    }

    pub(super) fn allowed_spelling<'a>(&self, lookup: &'a Lookup) -> Option<&'a str> {
        let is_allowed = |name: &&str| covers(&self.network.reach, &Address::host(name, None));
        names::spellings(&lookup.name).find(is_allowed)
    }

    fn decide_ip(&mut self, destination: SocketAddr, transport: Transport) -> Access {
        // Nothing arrives at port 0. Programs connect to it to learn their own address.
        if destination.port() == 0 && transport == Transport::Udp {
            return Access::Open;
        }
        let (address, is_own) = match self.names.name_of(destination.ip()) {
            Some(name) => (Address::host(name, Some(destination.port())), false),
            None => (destination.into(), own_servers::has_address(destination, transport)),
        };
        match self.decide_by_name(address, is_own) {
            Access::Closed(_) if self.is_of_allowed_host(destination) => Access::Open,
            access => access,
        }
    }

    /// A process can also have found an allowed host in `/etc/hosts`, or have its IP address.
    fn is_of_allowed_host(&mut self, destination: SocketAddr) -> bool {
        self.network.reach.iter().any(|entry| {
            if let Address::Host { name, port } = entry
                && port.is_none_or(|port| port == destination.port())
                && !name.starts_with('*')
            {
                self.names.resolve(name);
            }
            self.names.leads_to(entry, destination)
        })
    }

    fn decide_path(&self, path: &Path) -> Access {
        let is_below = |folders: [&str; 3]| {
            let without_var = path.strip_prefix("/var").map(|rest| Path::new("/").join(rest));
            let spellings = [Some(path), without_var.as_deref().ok()];
            spellings
                .into_iter()
                .flatten()
                .any(|path| folders.iter().any(|one| path.starts_with(one)))
        };
        if is_below(HOST_DATABASES) {
            return Access::Closed(None);
        }
        let file = path.canonicalize().ok();
        let is_same_file = |entry: &Address| match entry {
            Address::Socket(named) => {
                file.is_some() && Path::new(named).canonicalize().ok() == file
            }
            _ => false,
        };
        if is_below(USER_DATABASES) || self.network.reach.iter().any(is_same_file) {
            return Access::Open;
        }
        let address = Address::Socket(path.display().to_string());
        self.decide_by_name(address, own_servers::has_path(path))
    }

    fn decide_by_name(&self, address: Address, is_own: bool) -> Access {
        if is_own {
            self.network.observer.note_own(&address);
            Access::Open
        } else if covers(&self.network.reach, &address) {
            Access::Open
        } else {
            Access::Closed(Some(address))
        }
    }
}

fn covers(entries: &[Address], address: &Address) -> bool {
    entries.iter().any(|entry| entry.covers(address))
}
