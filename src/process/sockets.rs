//! Finds the TCP sockets of a process, and the process that owns a socket. The two are matched by
//! the socket's inode in `/proc`, so nothing depends on a worker's own report or on a port alone.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::sock_diag::inode_of;
use super::tag::{all_pids, tag_of};

const TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
const INODE_COLUMN: usize = 9;
/// The states of a socket without a peer.
const LISTEN: &str = "0A";
const CLOSED: &str = "07";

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
        let inode = netlink_inode.or_else(|| inode_from_tables(Socket { local, remote }))?;
        // A process that connects has usually just started, so the highest pids are tried first.
        let mut pids = all_pids().into_iter().rev();
        let tag = pids.find_map(|pid| tag_of(pid).filter(|_| has_socket(pid, inode)));
        Some(Self { inode, mark: tag })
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
        Self(connected_sockets("").collect())
    }

    /// The sockets of one process. There are none if it has exited.
    pub fn sockets_of(&self, pid: u32) -> Vec<Socket> {
        let inodes = socket_inodes(pid);
        let entries = self.0.iter().filter(|(inode, _)| inodes.contains(inode));
        entries.map(|(_, socket)| *socket).collect()
    }
}

/// The fallback for `sock_diag`. It is slower, because the tables can be long.
fn inode_from_tables(wanted: Socket) -> Option<u64> {
    // Only the lines with this port are parsed.
    let port = format!(":{:04X} ", wanted.local.port());
    let entry = connected_sockets(&port).find(|(_, socket)| *socket == wanted);
    entry.map(|(inode, _)| inode)
}

/// The connected sockets, with their inodes, whose line in the tables contains `filter`.
fn connected_sockets(filter: &str) -> impl Iterator<Item = (u64, Socket)> + use<'_> {
    let tables = TABLES.into_iter().filter_map(|path| fs::read_to_string(path).ok());
    tables.flat_map(move |table| {
        let lines = table.lines().filter(|line| line.contains(filter));
        lines.filter_map(parse_line).collect::<Vec<_>>()
    })
}

/// The TCP ports on which a process listens.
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
    let text: String = TABLES.iter().filter_map(|path| fs::read_to_string(path).ok()).collect();
    text.lines().filter_map(listening_port).collect()
}

fn has_socket(pid: u32, inode: u64) -> bool {
    socket_inodes(pid).contains(&inode)
}

fn socket_inodes(pid: u32) -> BTreeSet<u64> {
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/fd")) else { return BTreeSet::new() };
    entries
        .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok())
        .filter_map(|target| {
            let inode = target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?;
            inode.parse().ok()
        })
        .collect()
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
