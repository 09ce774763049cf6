//! Listens and connects inside the network namespace of a container. Entering a namespace needs
//! privileges, so a script in the container creates the sockets and passes them to the runner.

use std::collections::BTreeSet;
use std::io::{self, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use tokio::io::Interest;
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixStream};

use super::container::PID_NAMESPACE_ADVICE;
use super::sockets::{NamespaceAddresses, namespaces};

/// Every user can write to this folder of a container.
const SOCKET_PATH: &str = "/dev/shm/ackproof";
const LISTEN_BACKLOG: u32 = 1024;

/// While this exists, [`super::sockets::SocketOwner::of_peer`] also searches the namespace.
#[derive(Debug)]
pub(crate) struct NetworkNamespace {
    /// The process that runs [`NetworkNamespace::command`] as the current user.
    pid: u32,
    pub address: IpAddr,
}

impl NetworkNamespace {
    /// The command of the container that holds the namespace.
    pub(crate) fn command() -> Vec<String> {
        ["perl", "-e", include_str!("namespace.pl"), SOCKET_PATH].map(String::from).into()
    }

    pub(crate) fn new(pid: u32, address: IpAddr) -> Self {
        let addresses = NamespaceAddresses { own_address: address, listeners: BTreeSet::new() };
        namespaces().insert(pid, addresses);
        Self { pid, address }
    }

    /// Fails until the script has started.
    pub(crate) async fn probe(&self) -> Result<(), String> {
        self.socket().await.map(drop).map_err(|error| format!("{error}; {PID_NAMESPACE_ADVICE}"))
    }

    pub(crate) async fn listen(&self, address: SocketAddr) -> io::Result<TcpListener> {
        let socket = self.socket().await?;
        socket.bind(address)?;
        if let Some(addresses) = namespaces().get_mut(&self.pid) {
            addresses.listeners.insert(address);
        }
        socket.listen(LISTEN_BACKLOG)
    }

    pub(crate) async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        self.socket().await?.connect(address).await
    }

    async fn socket(&self) -> io::Result<TcpSocket> {
        let script = UnixStream::connect(format!("/proc/{}/root{SOCKET_PATH}", self.pid)).await?;
        let descriptor =
            script.async_io(Interest::READABLE, || receive_descriptor(&script)).await?;
        let socket = std::net::TcpStream::from(descriptor);
        socket.set_nonblocking(true)?;
        Ok(TcpSocket::from_std_stream(socket))
    }
}

impl Drop for NetworkNamespace {
    fn drop(&mut self) {
        namespaces().remove(&self.pid);
    }
}

fn receive_descriptor(sender: &UnixStream) -> io::Result<OwnedFd> {
    let mut byte = [0_u8];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(sender, &mut [IoSliceMut::new(&mut byte)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let descriptor = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    descriptor.ok_or_else(|| io::Error::other("the container sent no socket"))
}
