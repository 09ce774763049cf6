//! Looks up the inode of a TCP socket by its two addresses, with the netlink interface
//! `sock_diag(7)`. Not every kernel has that module, so callers need a fallback.

use std::net::SocketAddrV4;
use std::os::fd::AsRawFd;

use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket,
};

/// The message type of the request and the response.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const HEADER_LEN: usize = 16;
const REQUEST_LEN: usize = HEADER_LEN + 56;
const AF_INET: u8 = 2;
const TCP: u8 = 6;
/// The states of a socket without a peer, from `linux/tcp_states.h`.
const TCP_CLOSE: u8 = 7;
const TCP_LISTEN: u8 = 10;

/// The inode of the connected socket from `local` to `remote`.
pub(super) fn inode_of(local: SocketAddrV4, remote: SocketAddrV4) -> Option<u64> {
    let protocol = SockProtocol::NetlinkSockDiag;
    let netlink =
        socket(AddressFamily::Netlink, SockType::Datagram, SockFlag::SOCK_CLOEXEC, protocol)
            .ok()?;
    send(netlink.as_raw_fd(), &encode_request(local, remote), MsgFlags::empty()).ok()?;
    let mut response = [0; 512];
    // The kernel responds before `send` returns.
    let length = recv(netlink.as_raw_fd(), &mut response, MsgFlags::MSG_DONTWAIT).ok()?;
    parse_inode(response.get(..length)?)
}

/// An `nlmsghdr` and an `inet_diag_req_v2` for exactly one socket.
fn encode_request(local: SocketAddrV4, remote: SocketAddrV4) -> Vec<u8> {
    const NLM_F_REQUEST: u16 = 1;
    const ANY_STATE: u32 = u32::MAX;
    let mut bytes = Vec::with_capacity(REQUEST_LEN);
    bytes.extend((REQUEST_LEN as u32).to_ne_bytes());
    bytes.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    bytes.extend(NLM_F_REQUEST.to_ne_bytes());
    // No sequence number or sender id is needed, because the socket carries only this request.
    bytes.extend([0; 8]);
    bytes.extend([AF_INET, TCP, 0, 0]);
    bytes.extend(ANY_STATE.to_ne_bytes());
    bytes.extend(local.port().to_be_bytes());
    bytes.extend(remote.port().to_be_bytes());
    for address in [local.ip(), remote.ip()] {
        bytes.extend(address.octets());
        bytes.extend([0; 12]);
    }
    // Any interface, and no cookie from an earlier response.
    bytes.extend([0; 4]);
    bytes.extend([u8::MAX; 8]);
    bytes
}

/// The inode in an `inet_diag_msg`, if the socket is connected.
fn parse_inode(response: &[u8]) -> Option<u64> {
    let kind = u16::from_ne_bytes(response.get(4..6)?.try_into().ok()?);
    let state = *response.get(HEADER_LEN + 1)?;
    let inode_bytes = response.get(HEADER_LEN + 68..HEADER_LEN + 72)?;
    let inode = u32::from_ne_bytes(inode_bytes.try_into().ok()?);
    let is_connected = kind == SOCK_DIAG_BY_FAMILY && ![TCP_CLOSE, TCP_LISTEN].contains(&state);
    (is_connected && inode != 0).then_some(inode.into())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

    use super::*;

    #[test]
    fn each_end_of_a_connection_has_its_own_inode() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("bound");
        let stream =
            TcpStream::connect(listener.local_addr().expect("address")).expect("connected");
        let Ok(SocketAddr::V4(local)) = stream.local_addr() else { unreachable!() };
        let Ok(SocketAddr::V4(remote)) = stream.peer_addr() else { unreachable!() };
        // The kernel may lack `sock_diag`.
        if let Some(inode) = inode_of(local, remote) {
            let link = std::fs::read_link(format!("/proc/self/fd/{}", stream.as_raw_fd()));
            assert_eq!(link.expect("a socket").display().to_string(), format!("socket:[{inode}]"));
            let _accepted = listener.accept().expect("the other end");
            assert_ne!(inode_of(remote, local), Some(inode));
        }
        let elsewhere = SocketAddrV4::new(*remote.ip(), remote.port().wrapping_add(1));
        assert_eq!(inode_of(local, elsewhere), None);
    }

    #[test]
    fn a_truncated_response_or_an_error_has_no_inode() {
        let error = [&36_u32.to_ne_bytes()[..], &2_u16.to_ne_bytes(), &[0; 100]].concat();
        for response in [&[][..], &[0; 16], &error] {
            assert_eq!(parse_inode(response), None);
        }
    }
}
