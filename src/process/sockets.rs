//! Finds the TCP sockets of a process, and the process that owns a socket. The two are matched by
//! the socket's inode in `/proc`, so nothing depends on a worker's own report or on a port alone.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::net::TcpStream;

use super::sock_diag::inode_of;
use super::tag::{all_pids, tag_of, worker_pids};

/// In `/proc/PID/net`. They list the sockets in the network namespace of that process.
const TABLES: [&str; 2] = ["tcp", "tcp6"];
/// The runner's own folder in `/proc`.
const RUNNER: &str = "self";
const INODE_COLUMN: usize = 9;
/// The states of a socket without a peer.
const LISTEN: &str = "0A";
const CLOSED: &str = "07";

/// The other network namespaces from which the runner accepts connections, by the id of a process
/// in each.
static NAMESPACES: Mutex<BTreeMap<u32, NamespaceAddresses>> = Mutex::new(BTreeMap::new());

/// Narrows the search for a socket, because reading a table takes milliseconds.
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(super) struct NamespaceAddresses {
    pub own_address: IpAddr,
    /// Where the runner listens in this namespace.
    pub listeners: BTreeSet<SocketAddr>,
}

pub(super) fn namespaces() -> MutexGuard<'static, BTreeMap<u32, NamespaceAddresses>> {
    NAMESPACES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A connected TCP socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Socket {
    pub local: SocketAddr,
    pub remote: SocketAddr,
}

/// The process that holds one end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SocketOwner {
    inode: u64,
    /// The process's tag, if it is a worker or was started by one.
    pub mark: Option<String>,
}

impl SocketOwner {
    /// Finds the owner of the socket from `local` to `remote`, if that socket is on this machine.
    pub fn find(local: SocketAddr, remote: SocketAddr) -> Option<Self> {
        let netlink_inode = match (local, remote) {
            (SocketAddr::V4(local), SocketAddr::V4(remote)) => inode_of(local, remote),
            _ => None,
        };
        let wanted = Socket { local, remote };
        let inode = netlink_inode
            .or_else(|| inode_in_namespaces(wanted, None))
            .or_else(|| inode_from_tables(wanted))?;
        Some(Self::of_inode(inode))
    }

    /// Finds the owner of the other end of an accepted connection. Unlike [`Self::find`], this is
    /// exact even if several network namespaces have the same listener on their loopback.
    pub(crate) fn of_peer(accepted: &TcpStream) -> Option<Self> {
        let peer =
            Socket { local: accepted.peer_addr().ok()?, remote: accepted.local_addr().ok()? };
        match inode_in_namespaces(peer, Some(accepted)) {
            Some(inode) => Some(Self::of_inode(inode)),
            None => Self::find(peer.local, peer.remote),
        }
    }

    fn of_inode(inode: u64) -> Self {
        // Most connections come from a worker itself, which saves reading every environment.
        let worker = worker_pids().into_iter().rfind(|pid| has_socket(*pid, inode));
        if let Some(tag) = worker.and_then(tag_of) {
            return Self { inode, mark: Some(tag) };
        }
        // A process that connects has usually just started, so the highest pids are tried first.
        let mut pids = all_pids().into_iter().rev();
        let tag = pids.find_map(|pid| tag_of(pid).filter(|_| has_socket(pid, inode)));
        Self { inode, mark: tag }
    }

    /// Whether the process with this id has the socket open.
    pub fn is_process(&self, pid: u32) -> bool {
        has_socket(pid, self.inode)
    }
}

/// A snapshot of this machine's connected TCP sockets, with their inodes.
#[derive(Debug)]
pub struct SocketTable(Vec<(u64, Socket)>);

impl SocketTable {
    /// Reads the kernel's tables, which takes some milliseconds.
    pub fn read() -> Self {
        Self(connected_sockets(RUNNER, "").collect())
    }

    /// The sockets of one process. There are none if it has exited.
    pub fn sockets_of(&self, pid: u32) -> Vec<Socket> {
        let inodes = socket_inodes(pid);
        let own_table: Option<Vec<(u64, Socket)>> =
            has_own_network(pid).then(|| connected_sockets(&pid.to_string(), "").collect());
        let table = own_table.as_ref().unwrap_or(&self.0);
        let entries = table.iter().filter(|(inode, _)| inodes.contains(inode));
        entries.map(|(_, socket)| *socket).collect()
    }
}

/// The fallback for `sock_diag`. It is slower, because the tables can be long.
fn inode_from_tables(wanted: Socket) -> Option<u64> {
    let filter = port_filter(wanted.local);
    let entry = connected_sockets(RUNNER, &filter).find(|(_, socket)| *socket == wanted);
    entry.map(|(inode, _)| inode)
}

/// The inode of a client's socket, if it is in one of the other namespaces. `accepted` is the
/// runner's end of the connection.
fn inode_in_namespaces(client: Socket, accepted: Option<&TcpStream>) -> Option<u64> {
    let mut candidates = Vec::new();
    for (pid, addresses) in namespaces().iter() {
        if addresses.own_address == client.local.ip()
            || addresses.listeners.contains(&client.remote)
        {
            candidates.push(pid.to_string());
        }
    }
    // Each namespace has its own loopback, so such a connection must have both ends in the table.
    let accepted = accepted.filter(|_| client.local.ip().is_loopback());
    let descriptor = accepted.map(|stream| format!("/proc/self/fd/{}", stream.as_raw_fd()));
    candidates.iter().find_map(|pid| {
        let entries: Vec<_> = connected_sockets(pid, &port_filter(client.local)).collect();
        if let Some(descriptor) = &descriptor {
            let accepted_inode = socket_inode(Path::new(descriptor))?;
            entries.iter().find(|(inode, _)| *inode == accepted_inode)?;
        }
        entries.iter().find(|(_, socket)| *socket == client).map(|(inode, _)| *inode)
    })
}

fn has_own_network(pid: u32) -> bool {
    let namespace_of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).ok();
    let has_namespaces = !namespaces().is_empty();
    has_namespaces && namespace_of(&pid.to_string()) != namespace_of(RUNNER)
}

/// Text that every line with this port contains, so that no other line is parsed.
fn port_filter(address: SocketAddr) -> String {
    format!(":{:04X} ", address.port())
}

/// `process` is a folder in `/proc`.
fn read_tables(process: &str) -> impl Iterator<Item = String> {
    let read = move |name: &str| fs::read_to_string(format!("/proc/{process}/net/{name}")).ok();
    TABLES.into_iter().filter_map(read)
}

/// The connected sockets, with their inodes, whose line in the tables contains `filter`.
fn connected_sockets(process: &str, filter: &str) -> impl Iterator<Item = (u64, Socket)> {
    read_tables(process).flat_map(move |table| {
        let lines = table.lines().filter(|line| line.contains(filter));
        lines.filter_map(parse_line).collect::<Vec<_>>()
    })
}

/// Whether any socket in the network namespace of a process listens on this port.
#[cfg(feature = "servers")]
pub(crate) fn is_port_open_beside(pid: u32, port: u16) -> bool {
    let is_listener = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        fields.get(3) == Some(&LISTEN)
            && parse_address(fields[1]).is_some_and(|local| local.port() == port)
    };
    read_tables(&pid.to_string()).any(|table| table.lines().any(is_listener))
}

/// The TCP ports of the runner's network on which a process listens.
#[cfg(feature = "servers")]
pub(crate) fn listening_ports(pid: u32) -> BTreeSet<u16> {
    let inodes = socket_inodes(pid);
    let listening_port = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let inode: u64 = fields.get(INODE_COLUMN)?.parse().ok()?;
        if !inodes.contains(&inode) || fields[3] != LISTEN {
            return None;
        }
        parse_address(fields[1]).map(|local| local.port())
    };
    let text: String = read_tables(RUNNER).collect();
    text.lines().filter_map(listening_port).collect()
}

fn has_socket(pid: u32, inode: u64) -> bool {
    socket_inodes(pid).contains(&inode)
}

fn socket_inodes(pid: u32) -> BTreeSet<u64> {
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/fd")) else { return BTreeSet::new() };
    entries.filter_map(|entry| socket_inode(&entry.ok()?.path())).collect()
}

/// The inode behind an entry of `/proc/PID/fd`, if it is a socket.
fn socket_inode(descriptor: &Path) -> Option<u64> {
    let target = fs::read_link(descriptor).ok()?;
    target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// The inode and addresses in a line of `/proc/net/tcp`, if the socket is connected.
fn parse_line(line: &str) -> Option<(u64, Socket)> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [local, remote, state] = fields.get(1..4)? else { return None };
    if *state == LISTEN || *state == CLOSED {
        return None;
    }
    let socket = Socket { local: parse_address(local)?, remote: parse_address(remote)? };
    Some((fields.get(INODE_COLUMN)?.parse().ok()?, socket))
}

/// Parses the hexadecimal `ADDRESS:PORT`. The address consists of 32-bit words in host byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let words = address
        .as_bytes()
        .chunks(8)
        .map(|chunk| u32::from_str_radix(std::str::from_utf8(chunk).ok()?, 16).ok())
        .collect::<Option<Vec<u32>>>()?;
    let address = match words.as_slice() {
        [word] => IpAddr::V4(Ipv4Addr::from(word.to_ne_bytes())),
        [a, b, c, d] => {
            let mut bytes = [0; 16];
            for (slot, word) in bytes.chunks_mut(4).zip([a, b, c, d]) {
                slot.copy_from_slice(&word.to_ne_bytes());
            }
            let address = Ipv6Addr::from(bytes);
            address.to_ipv4_mapped().map_or(IpAddr::V6(address), IpAddr::V4)
        }
        _ => return None,
    };
    Some(SocketAddr::new(address, port))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_connection_of_this_process_is_found_and_a_listener_is_not() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("bound");
        let address = listener.local_addr().expect("address");
        let sockets = || SocketTable::read().sockets_of(std::process::id());
        let is_to_listener = |socket: &Socket| socket.remote == address;
        assert!(!sockets().iter().any(is_to_listener), "a listener is not a connection");
        let stream = TcpStream::connect(address).expect("connected");
        let socket = sockets().into_iter().find(is_to_listener).expect("a socket");
        let local = stream.local_addr().expect("address");
        assert_eq!(socket.local, local);
        let owner = SocketOwner::find(local, address).expect("an owner");
        assert_eq!(inode_from_tables(socket), Some(owner.inode), "both lookups agree");
        assert!(
            owner.is_process(std::process::id()) && !owner.is_process(1) && owner.mark.is_none()
        );
        let elsewhere = SocketAddr::new(address.ip(), address.port().wrapping_add(1));
        assert_eq!(SocketOwner::find(local, elsewhere), None);
    }

    #[test]
    fn malformed_lines_are_skipped() {
        for line in ["", "sl local_address", "0: 0100007F:1F90 zz:1F90 01 0 0 0 0 0 7"] {
            assert!(parse_line(line).is_none(), "{line}");
        }
    }
}
