//! Decides each paused call of one filter's processes, on a thread that ends with the last of them.
//!
//! A refused connection fails as if nothing listened. A datagram vanishes, as it would then too.
//! Programs connect UDP sockets without sending, only to learn a route. Such a socket is therefore
//! led to a sink, and its address counts as refused when something arrives there.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;

use super::ClosedNetwork;
use super::names::{DNS_PORT, Lookup, response_to};
use super::policy::{Access, Caller, Policy};
use super::request::{Destination, Memory, Request};
use super::response::{self, Response};
use super::seccomp::{Call, Operation, Protocol, Receiver};
use crate::host::process::relay::{self, Procfs};
use crate::host::process::sockets::Transport;
use crate::names::address::Address;

const REFUSED: Response = Response::Fail(Errno::ECONNREFUSED);
/// Beyond this, a UDP socket is refused like any other.
const MAX_SINKS: usize = 64;
/// Stands for the destination of a process whose memory cannot be read.
const UNREADABLE: &str = "@unreadable-address";

/// Where the calls come from.
pub(in crate::host::process) enum Source {
    Host(Receiver),
    /// The runner cannot look into a container's processes, so its relay receives their calls.
    Container {
        listener: OwnedFd,
        calls: UnixStream,
        procfs: Procfs,
    },
}

impl Source {
    fn listener(&self) -> BorrowedFd<'_> {
        match self {
            Self::Host(Receiver { listener, .. }) | Self::Container { listener, .. } => {
                listener.as_fd()
            }
        }
    }

    /// The descriptor that becomes readable with each call.
    fn queue(&self) -> BorrowedFd<'_> {
        match self {
            Self::Host(_) => self.listener(),
            Self::Container { calls, .. } => calls.as_fd(),
        }
    }

    fn receive(&mut self) -> io::Result<Option<(Call, Option<Arc<File>>)>> {
        match self {
            Self::Host(receiver) => receiver.receive(),
            Self::Container { calls, .. } => {
                let message = relay::receive(calls)?;
                let call = Call::decode(&message.text).ok_or(io::ErrorKind::InvalidData)?;
                Ok(Some((call, message.descriptor.map(|memory| Arc::new(memory.into())))))
            }
        }
    }

    fn caller(&self, call: &Call) -> Caller {
        let (procfs, is_in_container) = match self {
            Self::Host(_) => (PathBuf::from("/proc"), false),
            Self::Container { procfs, .. } => (procfs.path(), true),
        };
        Caller { folder: procfs.join(call.pid.to_string()), is_in_container }
    }
}

/// Gets the datagrams for one refused address.
struct Sink {
    socket: UdpSocket,
    /// The last program that has connected to it.
    program: String,
}

struct Supervisor {
    source: Source,
    policy: Policy,
    sinks: BTreeMap<Address, Sink>,
}

/// If the thread fails, the listener closes, and the kernel fails every further call.
pub(in crate::host::process) fn start(source: Source, network: ClosedNetwork) -> io::Result<()> {
    let mut supervisor =
        Supervisor { source, policy: Policy::new(network), sinks: BTreeMap::new() };
    let serve = move || {
        if let Err(error) = supervisor.serve() {
            tracing::debug!(%error, "the supervisor of a closed network has ended");
        }
    };
    std::thread::Builder::new().name(String::from("network")).spawn(serve).map(drop)
}

impl Supervisor {
    fn serve(&mut self) -> io::Result<()> {
        loop {
            let sinks = self.sinks.values().map(|sink| sink.socket.as_fd());
            let descriptors = [self.source.queue()].into_iter().chain(sinks);
            let mut polled =
                Vec::from_iter(descriptors.map(|one| PollFd::from_borrowed_fd(one, PollFlags::IN)));
            retry_on_intr(|| poll(&mut polled, None))?;
            let queue_state = polled[0].revents();
            self.read_sinks();
            if queue_state.contains(PollFlags::IN) {
                if let Some((call, memory)) = self.source.receive()? {
                    let response = self.decide(&call, memory.as_deref());
                    response::send(self.source.listener(), &call, response);
                }
            } else if !queue_state.is_empty() {
                return Ok(());
            }
        }
    }

    fn decide(&mut self, call: &Call, memory: Option<&File>) -> Response {
        let caller = self.source.caller(call);
        let Some(requests) = memory.and_then(|file| Memory(file).requests_of(call).ok()) else {
            self.report(call, &Address::Socket(UNREADABLE.to_owned()), &caller);
            return REFUSED;
        };
        let transport =
            if call.protocol == Protocol::Other { Transport::Tcp } else { Transport::Udp };
        let mut response = Response::Continue;
        for request in &requests {
            let Some(destination) = &request.destination else { continue };
            let Access::Closed(address) = self.policy.decide(destination, transport, &caller)
            else {
                continue;
            };
            let is_lost = match (call.operation, address) {
                (Operation::Connect, Some(address)) if transport == Transport::Udp => {
                    return self.divert(call, address, &caller).map_or(REFUSED, Response::Return);
                }
                (_, Some(address)) => self.refuse(call, request, &address, &caller),
                (_, None) => true,
            };
            if is_lost {
                let is_stream =
                    transport == Transport::Tcp && matches!(destination, Destination::Ip(_));
                response = match call.operation {
                    Operation::Connect => REFUSED,
                    _ if is_stream => REFUSED,
                    Operation::SendMessages => Response::Return(requests.len()),
                    Operation::SendTo | Operation::SendMessage => Response::Return(request.length),
                };
            }
        }
        response
    }

    /// Returns false for the lookup of an allowed name. The runner cannot answer a socket that is
    /// not connected, so that query goes to the name server.
    fn refuse(
        &mut self,
        call: &Call,
        request: &Request,
        address: &Address,
        caller: &Caller,
    ) -> bool {
        if call.protocol == Protocol::Other || !is_name_server(address) {
            self.report(call, address, caller);
            return true;
        }
        let Some(lookup) = Lookup::parse(&request.data) else { return true };
        self.policy.answer(&lookup, &caller.program());
        self.policy.allowed_spelling(&lookup).is_none()
    }

    fn report(&self, call: &Call, address: &Address, caller: &Caller) {
        let program = caller.program();
        if response::is_awaited(self.source.listener(), call) {
            self.policy.report(address, &program);
        }
    }

    /// Replaces a UDP socket with one that is connected to the address's sink, and returns the
    /// result of a successful `connect`. The C library relies on the socket's family staying.
    fn divert(&mut self, call: &Call, address: Address, caller: &Caller) -> io::Result<usize> {
        if !self.sinks.contains_key(&address) && self.sinks.len() >= MAX_SINKS {
            self.report(call, &address, caller);
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        let socket = match self.sinks.remove(&address) {
            Some(sink) => sink.socket,
            None => UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?,
        };
        socket.set_nonblocking(true)?;
        let port = socket.local_addr()?.port();
        self.sinks.insert(address, Sink { socket, program: caller.program() });

        let [unspecified, loopback]: [IpAddr; 2] = match call.protocol {
            Protocol::UdpV6 => {
                [Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::LOCALHOST.to_ipv6_mapped().into()]
            }
            _ => [Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::LOCALHOST.into()],
        };
        let replacement = UdpSocket::bind((unspecified, 0))?;
        replacement.connect(SocketAddr::new(loopback, port))?;
        replacement.set_nonblocking(call.flags & nix::libc::O_NONBLOCK.cast_unsigned() != 0)?;
        response::replace_socket(self.source.listener(), call, replacement.as_fd())?;
        Ok(0)
    }

    /// Takes one datagram from each, so that a flood cannot keep the calls waiting.
    fn read_sinks(&mut self) {
        let mut buffer = [0; 1500];
        for (address, sink) in &self.sinks {
            let Ok((length, sender)) = sink.socket.recv_from(&mut buffer) else { continue };
            if !is_name_server(address) {
                self.policy.report(address, &sink.program);
                continue;
            }
            let query = &buffer[..length];
            let answer = |lookup| self.policy.answer(&lookup, &sink.program);
            let addresses = Lookup::parse(query).map(answer).unwrap_or_default();
            if let Some(response) = response_to(query, &addresses) {
                let _ = sink.socket.send_to(&response, sender);
            }
        }
    }
}

fn is_name_server(address: &Address) -> bool {
    matches!(address, Address::Host { port: Some(DNS_PORT), .. })
}
