//! Finds the TCP sockets of a process, and the process that owns a socket. The two are matched by
//! the socket's inode in `/proc`, so nothing depends on a worker's own report or on a port alone.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use tokio::net::TcpStream;

#[cfg(feature = "servers")]
use super::container::processes;
use super::listing::tagged_processes;
use super::sock_diag::inode_of;
use super::tag::{is_issued, tag_of, worker_pids};

/// In `/proc/PID/net`. They list the sockets in the network namespace of that process.
const TABLES: [&str; 2] = ["tcp", "tcp6"];
/// The runner's own folder in `/proc`.
const RUNNER: &str = "/proc/self";
const INODE_COLUMN: usize = 9;
/// The states of a socket without a peer.
const LISTEN: &str = "0A";
const CLOSED: &str = "07";
/// No process holds such a socket, and a busy machine has thousands.
const TIME_WAIT: &str = "06";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Transport {
    Tcp,
    Udp,
}

impl Transport {
    /// Its tables, and the state of a listener in them.
    fn tables(self) -> ([&'static str; 2], &'static str) {
        match self {
            Self::Tcp => (TABLES, LISTEN),
            Self::Udp => (["udp", "udp6"], CLOSED),
        }
    }
}

/// A connected TCP socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Socket {
    pub local: SocketAddr,
    pub(crate) remote: SocketAddr,
}

/// The process that holds one end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SocketOwner {
    inode: u64,
    /// The process's tag, if it is a worker or was started by one.
    pub(crate) tag: Option<String>,
}

impl SocketOwner {
    /// Finds the owner of the socket from `local` to `remote`, if that socket is on this machine.
    pub fn find(local: SocketAddr, remote: SocketAddr) -> Option<Self> {
        find_inode(local, remote).map(Self::of_inode)
    }

    /// Finds the owner of the other end of an accepted connection.
    pub(crate) fn of_peer(accepted: &TcpStream) -> Option<Self> {
        Self::find(accepted.peer_addr().ok()?, accepted.local_addr().ok()?)
    }

    /// An owner that is known without its socket, because it has an address of its own.
    pub(crate) fn tagged(tag: String) -> Self {
        Self { inode: 0, tag: Some(tag) }
    }

    pub(super) fn of_inode(inode: u64) -> Self {
        // Most connections come from a worker itself, which saves reading every environment.
        let worker = worker_pids().into_iter().rfind(|pid| has_socket(*pid, inode));
        if let Some(tag) = worker.and_then(tag_of) {
            return Self { inode, tag: Some(tag) };
        }
        // A search misses a socket that meanwhile moves to another descriptor or to a new child.
        // One move cannot hide it from two searches.
        let tag = search_owner_tag(inode).or_else(|| search_owner_tag(inode));
        Self { inode, tag }
    }

    /// Whether it is the runner, or a process that the runner has started.
    pub(crate) fn is_of_run(&self) -> bool {
        self.tag.as_deref().map_or_else(|| runner_link_to(self.inode).is_some(), is_issued)
    }

    /// Whether the process with this id has the socket open.
    pub(crate) fn is_process(&self, pid: u32) -> bool {
        has_socket(pid, self.inode)
    }
}

fn find_inode(local: SocketAddr, remote: SocketAddr) -> Option<u64> {
    let netlink_inode = match (local, remote) {
        (SocketAddr::V4(local), SocketAddr::V4(remote)) => inode_of(local, remote),
        _ => None,
    };
    netlink_inode.or_else(|| inode_from_tables(Path::new(RUNNER), Socket { local, remote }))
}

/// Whether the runner itself holds the other end of an accepted connection.
pub(crate) fn is_from_runner(accepted: &TcpStream) -> bool {
    let addresses = accepted.peer_addr().ok().zip(accepted.local_addr().ok());
    addresses.and_then(|(peer, own)| find_inode(peer, own)).and_then(runner_link_to).is_some()
}

/// A snapshot of this machine's connected TCP sockets, with their inodes.
#[derive(Debug)]
pub(crate) struct SocketTable(Vec<(u64, Socket)>);

impl SocketTable {
    /// Reads the kernel's tables, which takes some milliseconds.
    pub(crate) fn read() -> Self {
        Self(connected_sockets(Path::new(RUNNER), "").collect())
    }

    /// The sockets of one process. There are none if it has exited.
    pub(crate) fn sockets_of(&self, pid: u32) -> Vec<Socket> {
        #[cfg(feature = "servers")]
        if let Some(member) = processes::member(pid).filter(|member| member.container.is_isolated) {
            // The main process stands for all, so that no socket is listed twice.
            let is_main = pid == member.container.main_id();
            return if is_main { sockets_beside(&member.folder()) } else { Vec::new() };
        }
        let inodes = socket_inodes(pid);
        let entries = self.0.iter().filter(|(inode, _)| inodes.contains(inode));
        entries.map(|(_, socket)| *socket).collect()
    }
}

/// Which of these processes, all on one network, holds the other end of an accepted connection.
#[cfg(feature = "servers")]
pub(super) fn peer_among(accepted: &TcpStream, pids: &[u32]) -> Option<u32> {
    let wanted = Socket { local: accepted.peer_addr().ok()?, remote: accepted.local_addr().ok()? };
    let inode = inode_from_tables(&processes::folder_of(*pids.first()?), wanted)?;
    pids.iter().copied().rfind(|pid| match processes::member(*pid) {
        Some(member) => member.open_files().lines().any(|file| socket_inode(file) == Some(inode)),
        None => has_socket(*pid, inode),
    })
}

fn search_owner_tag(inode: u64) -> Option<String> {
    let pids = tagged_processes().into_iter().map(|(pid, _)| pid);
    #[cfg(feature = "servers")]
    let pids = pids.chain(processes::on_host_network());
    // A process that connects has usually just started, so the highest pids are tried first.
    pids.rev().filter(|pid| has_socket(*pid, inode)).find_map(tag_of)
}

/// The fallback for `sock_diag`. It is slower, because the tables can be long.
fn inode_from_tables(process: &Path, wanted: Socket) -> Option<u64> {
    let filter = port_filter(wanted.local);
    let entry = connected_sockets(process, &filter).find(|(_, socket)| *socket == wanted);
    entry.map(|(inode, _)| inode)
}

/// The open sockets in the network namespace of a process, except those that the runner holds.
fn sockets_beside(process: &Path) -> Vec<Socket> {
    let mut entries: Vec<(u64, Socket)> = connected_sockets(process, "").collect();
    let runner_inodes = socket_inodes(std::process::id());
    entries.retain(|(inode, _)| *inode != 0 && !runner_inodes.contains(inode));
    entries.into_iter().map(|(_, socket)| socket).collect()
}

/// Text that every line with this port contains, so that no other line is parsed.
fn port_filter(address: SocketAddr) -> String {
    format!(":{:04X} ", address.port())
}

/// `process` is a folder in `/proc`.
fn read_tables(process: &Path, names: [&'static str; 2]) -> impl Iterator<Item = String> {
    let read = move |name: &str| fs::read_to_string(process.join("net").join(name)).ok();
    names.into_iter().filter_map(read)
}

/// The connected sockets, with their inodes, whose line in the tables contains `filter`.
fn connected_sockets(process: &Path, filter: &str) -> impl Iterator<Item = (u64, Socket)> {
    read_tables(process, TABLES).flat_map(move |table| {
        let lines =
            table.lines().filter(|line| !has_state(line, TIME_WAIT) && line.contains(filter));
        lines.filter_map(parse_line).collect::<Vec<_>>()
    })
}

/// The addresses of the listening sockets in the network namespace of a process.
pub(crate) fn listeners_beside(process: &Path, transport: Transport) -> Vec<SocketAddr> {
    let (tables, state) = transport.tables();
    let text: String = read_tables(process, tables).collect();
    let listeners = text.lines().filter(|line| has_state(line, state)).filter_map(parse_listener);
    listeners.map(|(_, address)| address).collect()
}

/// The inode and the address of each socket of the runner's network that listens on a port.
pub(super) fn listeners_on(port: u16, transport: Transport) -> Vec<(u64, IpAddr)> {
    use std::io::{BufRead, BufReader};
    let mut listeners = Vec::new();
    for name in transport.tables().0 {
        let Ok(table) = fs::File::open(Path::new(RUNNER).join("net").join(name)) else { continue };
        let lines = BufReader::new(table).lines().map_while(Result::ok).skip(1);
        // The kernel lists TCP listeners first, and would take milliseconds for the rest.
        let lines = lines.take_while(|line| transport == Transport::Udp || has_state(line, LISTEN));
        let on_port = lines
            .filter_map(|line| parse_listener(&line))
            .filter(|(_, bound)| bound.port() == port);
        listeners.extend(on_port.map(|(inode, bound)| (inode, bound.ip())));
    }
    listeners
}

/// The link in `/proc` to a socket, if the runner holds it.
pub(super) fn runner_link_to(inode: u64) -> Option<PathBuf> {
    let links = fs::read_dir(Path::new(RUNNER).join("fd")).ok()?.flatten();
    links.map(|entry| entry.path()).find(|link| inode_at(link) == Some(inode))
}

pub(super) fn inode_at(link: &Path) -> Option<u64> {
    socket_inode(fs::read_link(link).ok()?.to_str()?)
}

/// The number of open TCP and UDP sockets in the network namespace of a process. Listing them takes
/// far longer, because the kernel then searches a table for all namespaces.
pub(crate) fn count_sockets_beside(process: &Path) -> u64 {
    let statistics: String = read_tables(process, ["sockstat", "sockstat6"]).collect();
    // `TCP: inuse 3 orphan 0 ...`
    let lines = statistics.lines().filter(|line| matches!(line.get(..3), Some("TCP" | "UDP")));
    lines.filter_map(|line| line.split_whitespace().nth(2)?.parse::<u64>().ok()).sum()
}

/// The TCP ports of the runner's network on which a process listens.
pub(crate) fn listening_ports(pid: u32) -> BTreeSet<u16> {
    listening_addresses(pid).iter().map(SocketAddr::port).collect()
}

pub(crate) fn listening_addresses(pid: u32) -> BTreeSet<SocketAddr> {
    let inodes = socket_inodes(pid);
    let text: String = read_tables(Path::new(RUNNER), TABLES).collect();
    let listeners = text.lines().filter(|line| has_state(line, LISTEN)).filter_map(parse_listener);
    listeners.filter(|(inode, _)| inodes.contains(inode)).map(|(_, address)| address).collect()
}

/// The inode and the local address in a line of a table.
fn parse_listener(line: &str) -> Option<(u64, SocketAddr)> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    Some((fields.get(INODE_COLUMN)?.parse().ok()?, parse_address(fields[1])?))
}

fn has_socket(pid: u32, inode: u64) -> bool {
    socket_inodes(pid).contains(&inode)
}

/// An isolated container has no socket on the runner's network, so its relay is not asked.
fn socket_inodes(pid: u32) -> BTreeSet<u64> {
    #[cfg(feature = "servers")]
    if let Some(member) = processes::member(pid) {
        if member.container.is_isolated {
            return BTreeSet::new();
        }
        return member.open_files().lines().filter_map(socket_inode).collect();
    }
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/fd")) else { return BTreeSet::new() };
    entries.filter_map(|entry| inode_at(&entry.ok()?.path())).collect()
}

/// The inode in the target of a link in `/proc/PID/fd`, if that is a socket.
fn socket_inode(target: &str) -> Option<u64> {
    target.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// Avoids splitting the line. The state follows its number and two addresses of a fixed width.
fn has_state(line: &str, state: &str) -> bool {
    const IPV4_DIGITS: usize = 8;
    const IPV6_DIGITS: usize = 32;
    let Some((_, columns)) = line.split_once(':') else { return false };
    let is_ipv4 = columns.as_bytes().get(1 + IPV4_DIGITS) == Some(&b':');
    let address_width = if is_ipv4 { IPV4_DIGITS } else { IPV6_DIGITS } + ":PORT ".len();
    columns.get(1 + 2 * address_width..).is_some_and(|rest| rest.starts_with(state))
}

/// The inode and addresses in a line of `/proc/net/tcp`, if the socket is connected.
fn parse_line(line: &str) -> Option<(u64, Socket)> {
    let fields: Vec<&str> = line.split_ascii_whitespace().take(INODE_COLUMN + 1).collect();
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
    let bytes: Vec<u8> = words.into_iter().flat_map(u32::to_ne_bytes).collect();
    let address = match bytes[..] {
        [a, b, c, d] => IpAddr::V4(Ipv4Addr::new(a, b, c, d)),
        _ => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(address, port))
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::process::Command;

    use super::*;
    use crate::host::process::tag::TAG_VARIABLE;

    /// Moves its socket once for each line that it receives, and then responds. The other
    /// descriptors prolong a search, and the pause lets the move happen in the middle of one.
    const SOCKET_MOVER: &str = r#"
        for _ in {1..700}; do exec {other}</dev/null; done
        exec 900<>"/dev/tcp/127.0.0.1/$0"
        socket=900
        while echo >&$socket && read -ru $socket; do
            read -ru $socket -t 0.01
            eval "exec $((socket - 1))<&$socket-"
            ((socket--))
        done
    "#;

    #[test]
    fn the_owner_is_found_while_its_socket_moves_to_another_descriptor() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("bound");
        let address = listener.local_addr().expect("address");
        let mut command = Command::new("bash");
        command.args(["-c", SOCKET_MOVER, &address.port().to_string()]);
        let mut client = command.env(TAG_VARIABLE, "mover").spawn().expect("Bash starts");
        let (mut stream, client_address) = listener.accept().expect("a connection");
        stream.read_exact(&mut [0]).expect("ready");
        stream.set_nonblocking(true).expect("non-blocking");

        let mut tags = BTreeSet::new();
        for _ in 0..30 {
            stream.write_all(b"\n").expect("sent");
            while stream.read(&mut [0]).is_err() {
                tags.insert(SocketOwner::find(client_address, address).expect("a socket").tag);
            }
        }
        drop(stream);
        client.wait().expect("ended");
        assert_eq!(tags, BTreeSet::from([Some(String::from("mover"))]));
    }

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
        let from_tables = inode_from_tables(Path::new(RUNNER), socket);
        assert_eq!(from_tables, Some(owner.inode), "both lookups agree");
        assert!(
            owner.is_process(std::process::id()) && !owner.is_process(1) && owner.tag.is_none()
        );
        let elsewhere = SocketAddr::new(address.ip(), address.port().wrapping_add(1));
        assert_eq!(SocketOwner::find(local, elsewhere), None);
    }

    #[test]
    fn the_state_is_found_in_both_tables() {
        for host in ["0100007F", "0000000000000000FFFF00000100007F"] {
            let line = format!("  12: {host}:1F90 {host}:0000 0A 00000000:00000000 06:00000000");
            assert!(has_state(&line, LISTEN) && !has_state(&line, TIME_WAIT), "{line}");
        }
    }

    #[test]
    fn malformed_lines_are_skipped() {
        for line in ["", "sl local_address", "0: 0100007F:1F90 zz:1F90 01 0 0 0 0 0 7"] {
            assert!(parse_line(line).is_none(), "{line}");
        }
    }

    #[test]
    fn listeners_count_as_open_sockets() {
        let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
        assert!(count_sockets_beside(Path::new(RUNNER)) >= listeners.len() as u64);
    }
}
