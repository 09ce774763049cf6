//! Reads the destination and the data of a paused system call from its process's memory.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use nix::libc::{self, iovec, mmsghdr, msghdr};

use super::seccomp::{Call, Operation};

/// Enough for a DNS query, which is the only data that is looked at.
const MAX_DATA_BYTES: usize = 512;
/// The kernel's limit on the messages of one call, and on the buffers of one message.
const MAX_COUNT: u64 = libc::UIO_MAXIOV as u64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Destination {
    Ip(SocketAddr),
    /// A Unix socket. The path can be relative to the process's working directory.
    Path(PathBuf),
    /// The name of an abstract Unix socket.
    Abstract(String),
    /// Another address family, such as that of raw packets.
    Family(i32),
}

/// One connection attempt, or one message.
#[derive(Debug)]
pub(super) struct Request {
    /// `None` if it goes to the socket's peer or to the kernel, or dissolves a connection.
    pub(super) destination: Option<Destination>,
    /// The start of the data.
    pub(super) data: Vec<u8>,
    pub(super) length: usize,
}

pub(super) struct Memory<'a>(pub(super) &'a File);

impl Memory<'_> {
    pub(super) fn requests_of(&self, call: &Call) -> io::Result<Vec<Request>> {
        let [_socket, pointer, count, _flags, address, address_length] = call.arguments;
        match call.operation {
            Operation::Connect => Ok(vec![self.request(self.destination(pointer, count)?, &[])?]),
            Operation::SendTo => {
                let destination = self.destination(address, address_length)?;
                Ok(vec![self.request(destination, &[(pointer, count)])?])
            }
            Operation::SendMessage => Ok(vec![self.message(pointer)?]),
            Operation::SendMessages => {
                let headers = elements::<mmsghdr>(pointer, (count as u32).into());
                headers.map(|header| self.message(header)).collect()
            }
        }
    }

    fn message(&self, header: u64) -> io::Result<Request> {
        let address = self.word(header, offset_of!(msghdr, msg_name))?;
        let address_length = self.word(header, offset_of!(msghdr, msg_namelen))?;
        let destination = self.destination(address, address_length)?;
        let mut buffers = Vec::new();
        if destination.is_some() {
            let first = self.word(header, offset_of!(msghdr, msg_iov))?;
            let count = self.word(header, offset_of!(msghdr, msg_iovlen))?;
            for buffer in elements::<iovec>(first, count) {
                let start = self.word(buffer, offset_of!(iovec, iov_base))?;
                buffers.push((start, self.word(buffer, offset_of!(iovec, iov_len))?));
            }
        }
        self.request(destination, &buffers)
    }

    /// Each buffer has its start and its length.
    fn request(
        &self,
        destination: Option<Destination>,
        buffers: &[(u64, u64)],
    ) -> io::Result<Request> {
        let mut request = Request { destination, data: Vec::new(), length: 0 };
        for (start, length) in buffers {
            let length = *length as usize;
            let room = MAX_DATA_BYTES - request.data.len();
            request.data.extend(self.bytes(*start, length.min(room))?);
            request.length = request.length.saturating_add(length);
        }
        Ok(request)
    }

    /// Only the lower half of `length` counts, because it is a `socklen_t`.
    fn destination(&self, start: u64, length: u64) -> io::Result<Option<Destination>> {
        if start == 0 {
            return Ok(None);
        }
        let length = (length as u32 as usize).min(size_of::<libc::sockaddr_storage>());
        Ok(parse_destination(&self.bytes(start, length)?))
    }

    fn word(&self, structure: u64, offset: usize) -> io::Result<u64> {
        let mut bytes = [0; 8];
        self.0.read_exact_at(&mut bytes, structure.saturating_add(offset as u64))?;
        Ok(u64::from_ne_bytes(bytes))
    }

    fn bytes(&self, start: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, start)?;
        Ok(bytes)
    }
}

/// The address of each element of an array.
fn elements<T>(first: u64, count: u64) -> impl Iterator<Item = u64> {
    (0..count.min(MAX_COUNT)).map(move |index| first.saturating_add(index * size_of::<T>() as u64))
}

/// Parses a `struct sockaddr`. `None` also for one so short that the kernel will reject it.
fn parse_destination(bytes: &[u8]) -> Option<Destination> {
    let (family, rest) = bytes.split_first_chunk()?;
    let ip_destination = |ip: IpAddr| {
        let port = u16::from_be_bytes(*rest.first_chunk()?);
        Some(Destination::Ip(SocketAddr::new(ip.to_canonical(), port)))
    };
    match u16::from_ne_bytes(*family).into() {
        libc::AF_UNSPEC | libc::AF_NETLINK => None,
        libc::AF_INET => ip_destination((*rest.get(2..)?.first_chunk::<4>()?).into()),
        libc::AF_INET6 => ip_destination((*rest.get(6..)?.first_chunk::<16>()?).into()),
        libc::AF_UNIX => match rest.split_first()? {
            // The kernel's table also shows each null byte as `@`.
            (0, name) => {
                Some(Destination::Abstract(String::from_utf8_lossy(name).replace('\0', "@")))
            }
            _ => {
                let path = rest.split(|byte| *byte == 0).next()?;
                Some(Destination::Path(OsStr::from_bytes(path).into()))
            }
        },
        family => Some(Destination::Family(family)),
    }
}
