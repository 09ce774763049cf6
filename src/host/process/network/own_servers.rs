//! Decides whether a destination is a server of the run: a socket of the runner, or of a process
//! that it has started. The socket's owner decides, so no port is open by mistake.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use crate::host::process::sockets::{
    SocketOwner, Transport, inode_at, listeners_on, runner_link_to,
};

/// The columns of `/proc/net/unix`. The path is the last, and can contain spaces.
const UNIX_INODE: usize = 6;
const UNIX_PATH: usize = 7;

/// For each destination that led to the runner, the link in `/proc` to its socket, and that
/// socket's inode. Nearly all connections go there, and need no table while the link is unchanged.
static RUNNER_SOCKETS: Mutex<BTreeMap<(SocketAddr, Transport), (PathBuf, u64)>> =
    Mutex::new(BTreeMap::new());

pub(super) fn has_address(destination: SocketAddr, transport: Transport) -> bool {
    let known = RUNNER_SOCKETS.lock().get(&(destination, transport)).cloned();
    if known.is_some_and(|(link, inode)| inode_at(&link) == Some(inode)) {
        return true;
    }
    let inodes = receivers_of(destination, transport);
    if let [inode] = inodes[..]
        && let Some(link) = runner_link_to(inode)
    {
        RUNNER_SOCKETS.lock().insert((destination, transport), (link, inode));
        return true;
    }
    !inodes.is_empty() && inodes.into_iter().all(is_own)
}

/// `path` is absolute. The table has each path as its server has written it.
pub(super) fn has_path(path: &Path) -> bool {
    let Ok(file) = path.canonicalize() else { return false };
    has_unix_socket(|listed| {
        let listed = Path::new(listed);
        if listed.is_absolute() {
            listed.canonicalize().is_ok_and(|listed| listed == file)
        } else {
            listed.file_name() == file.file_name()
        }
    })
}

pub(super) fn has_abstract_name(name: &str) -> bool {
    has_unix_socket(|listed| listed.strip_prefix('@') == Some(name))
}

fn has_unix_socket(is_wanted: impl Fn(&str) -> bool) -> bool {
    let table = fs::read("/proc/self/net/unix").unwrap_or_default();
    String::from_utf8_lossy(&table).lines().any(|line| {
        let columns = Vec::from_iter(line.split_whitespace());
        columns.len() > UNIX_PATH
            && is_wanted(&columns[UNIX_PATH..].join(" "))
            && columns[UNIX_INODE].parse().is_ok_and(is_own)
    })
}

/// The inodes of the sockets that could get the traffic. One that is bound to the address itself
/// takes precedence over one that is bound to all addresses.
fn receivers_of(destination: SocketAddr, transport: Transport) -> Vec<u64> {
    if !is_local(destination.ip()) {
        return Vec::new();
    }
    let ip = match destination.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => std::net::Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => std::net::Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    let mut listeners = listeners_on(destination.port(), transport);
    if listeners.iter().any(|(_, bound)| *bound == ip) {
        listeners.retain(|(_, bound)| *bound == ip);
    } else {
        listeners.retain(|(_, bound)| bound.is_unspecified() && (bound.is_ipv6() || ip.is_ipv4()));
    }
    listeners.into_iter().map(|(inode, _)| inode).collect()
}

fn is_local(ip: IpAddr) -> bool {
    let is_of_interface = || {
        let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
        interfaces.filter_map(|interface| interface.address).any(|address| match ip {
            IpAddr::V4(ip) => address.as_sockaddr_in().is_some_and(|own| own.ip() == ip),
            IpAddr::V6(ip) => address.as_sockaddr_in6().is_some_and(|own| own.ip() == ip),
        })
    };
    ip.is_loopback() || ip.is_unspecified() || is_of_interface()
}

fn is_own(inode: u64) -> bool {
    SocketOwner::of_inode(inode).is_of_run()
}
