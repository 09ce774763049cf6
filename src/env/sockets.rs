//! Whose TCP sockets go where, by the kernel's own tables.
//! A process id comes in; both addresses of each of its connected sockets come out.
//! It must never trust a worker's word, nor a port number alone: the inode ties socket to process.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::mark::{mark_of, processes};
use super::sock_diag::inode_of;

const TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
/// States in which no peer is at the other end.
const LISTEN: &str = "0A";
const CLOSED: &str = "07";

/// A connected TCP socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Socket {
    pub local: SocketAddr,
    pub remote: SocketAddr,
}

/// Whoever has one end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    inode: u64,
    /// The mark of its process, if that is a worker or was started by one.
    pub mark: Option<String>,
}

impl Holder {
    /// Who holds the socket with the first address that is connected to the second one, if it is on
    /// this machine.
    pub fn at(local: SocketAddr, remote: SocketAddr) -> Option<Self> {
        let asked = match (local, remote) {
            (SocketAddr::V4(local), SocketAddr::V4(remote)) => inode_of(local, remote),
            _ => None,
        };
        let inode = asked.or_else(|| listed(Socket { local, remote }))?;
        // Whoever connects has mostly been started a moment ago: the youngest come first.
        let marked = processes().into_iter().rev().filter_map(|pid| Some((pid, mark_of(pid)?)));
        let mark = marked.filter(|(pid, _)| holds(*pid, inode)).map(|(_, mark)| mark).next();
        Some(Self { inode, mark })
    }

    /// Whether it is this process.
    pub fn is(&self, pid: u32) -> bool {
        holds(pid, self.inode)
    }
}

/// All connected TCP sockets of this machine at one moment.
#[derive(Debug)]
pub struct Connected(Vec<(u64, Socket)>);

impl Connected {
    /// Reads the tables of the kernel, which takes some milliseconds.
    pub fn now() -> Self {
        Self(connected("").collect())
    }

    /// Those of a process; none if it is gone.
    pub fn of(&self, pid: u32) -> Vec<Socket> {
        let inodes = socket_inodes(pid);
        let own = self.0.iter().filter(|(inode, _)| inodes.contains(inode));
        own.map(|(_, socket)| *socket).collect()
    }
}

/// The inode of a socket by the kernel's tables, which are long: one that can be asked is better.
fn listed(wanted: Socket) -> Option<u64> {
    // Most lines are others': only what has the port is taken apart.
    let port = format!(":{:04X} ", wanted.local.port());
    let found = connected(&port).find(|(_, socket)| *socket == wanted);
    found.map(|(inode, _)| inode)
}

/// Connected sockets whose line has this part, with their inodes.
fn connected(part: &str) -> impl Iterator<Item = (u64, Socket)> + use<'_> {
    let texts = TABLES.into_iter().filter_map(|path| fs::read_to_string(path).ok());
    texts.flat_map(move |text| {
        text.lines().filter(|line| line.contains(part)).filter_map(parse_line).collect::<Vec<_>>()
    })
}

/// The TCP ports on which a process listens.
#[cfg(feature = "servers")]
pub(crate) fn listening(pid: u32) -> BTreeSet<u16> {
    let inodes = socket_inodes(pid);
    let port = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let is_own = inodes.contains(&fields.get(9)?.parse().ok()?) && fields[3] == LISTEN;
        parse_address(fields[1]).filter(|_| is_own).map(|local| local.port())
    };
    let text: String = TABLES.iter().filter_map(|path| fs::read_to_string(path).ok()).collect();
    text.lines().filter_map(port).collect()
}

fn holds(pid: u32, inode: u64) -> bool {
    socket_inodes(pid).contains(&inode)
}

fn socket_inodes(pid: u32) -> BTreeSet<u64> {
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/fd")) else { return BTreeSet::new() };
    entries
        .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok())
        .filter_map(|target| {
            let name = target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned();
            name.parse().ok()
        })
        .collect()
}

/// One line of `/proc/net/tcp`: its inode and both addresses, if it is connected somewhere.
fn parse_line(line: &str) -> Option<(u64, Socket)> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [local, remote, state] = fields.get(1..4)? else { return None };
    if *state == LISTEN || *state == CLOSED {
        return None;
    }
    let socket = Socket { local: parse_address(local)?, remote: parse_address(remote)? };
    Some((fields.get(9)?.parse().ok()?, socket))
}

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
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn our_own_connection_is_seen_and_a_listener_is_not() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("bound");
        let address = listener.local_addr().expect("address");
        let own = || Connected::now().of(std::process::id());
        let to_it = |socket: &Socket| socket.remote == address;
        assert!(!own().iter().any(to_it), "a listener is no connection");
        let stream = TcpStream::connect(address).expect("connected");
        let socket = own().into_iter().find(to_it).expect("a socket");
        let local = stream.local_addr().expect("address");
        assert_eq!(socket.local, local);
        let holder = Holder::at(local, address).expect("somebody holds it");
        assert_eq!(listed(socket), Some(holder.inode), "both ways lead to it");
        assert!(holder.is(std::process::id()) && !holder.is(1) && holder.mark.is_none());
        let elsewhere = SocketAddr::new(address.ip(), address.port().wrapping_add(1));
        assert_eq!(Holder::at(local, elsewhere), None);
    }

    #[test]
    fn lines_that_are_no_sockets_are_skipped() {
        for line in ["", "sl local_address", "0: 0100007F:1F90 zz:1F90 01 0 0 0 0 0 7"] {
            assert!(parse_line(line).is_none(), "{line}");
        }
    }
}
