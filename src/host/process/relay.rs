//! The runner's connection to a relay (`relay/program.rs`), which acts for it inside a container.
//!
//! A relay forwards no bytes. It passes file descriptors, and a socket stays in the network
//! namespace that created it. So the runner itself holds one end of each connection, and resets,
//! half-closes and refusals are the kernel's own.

use std::io::{self, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use ring::rand::{SecureRandom, SystemRandom};
use rustix::io::retry_on_intr;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpSocket, UdpSocket};

use super::network::supervisor::Source;

/// Empty if the build machine could not link it.
const EXECUTABLE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/relay"));
/// Where the executable is in a container.
pub(crate) const FOLDER: &str = "/.ackproof";
pub(crate) const PATH: &str = "/.ackproof/relay";
const TOKEN_VARIABLE: &str = "ACKPROOF_RELAY_TOKEN";
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const MIRROR_TIMEOUT: Duration = Duration::from_secs(3600);
const MAX_RESPONSE_BYTES: u32 = 64 << 20;
/// A message without a text, which only carries a descriptor.
pub(super) const EMPTY_MESSAGE: [u8; 5] = [0; 5];

#[derive(Debug, Clone)]
pub(crate) struct Relay(Arc<Mutex<UnixStream>>);

/// The socket to which one new relay will connect.
#[derive(Debug)]
pub(crate) struct RelayListener {
    listener: tokio::net::UnixListener,
    /// As the relay sees it.
    address: String,
    /// Other processes can connect to an abstract address too.
    token: String,
}

/// The `/proc` of a container. Its files that every user may read need no further request.
#[derive(Debug)]
pub(crate) struct Procfs(OwnedFd);

pub(super) struct Response {
    has_failed: bool,
    pub(super) text: String,
    pub(super) descriptor: Option<OwnedFd>,
}

pub(crate) fn executable() -> io::Result<&'static [u8]> {
    match EXECUTABLE {
        [] => Err(io::Error::other(
            "this build lacks the relay for containers: install the static C library \
             (glibc-static), and build ackproof again from scratch",
        )),
        bytes => Ok(bytes),
    }
}

impl RelayListener {
    /// For a relay in the runner's own network namespace.
    pub(crate) fn on_host_network() -> io::Result<Self> {
        let name = random_name()?;
        let listener = UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name)?)?;
        Self::new(listener, format!("@{name}"))
    }

    /// For a relay that has this folder of the runner mounted at `mount_point`.
    pub(crate) fn in_folder(folder: &Path, mount_point: &str) -> io::Result<Self> {
        let name = random_name()?;
        // The folder's own path may exceed the 107 bytes of a socket address.
        let opened = std::fs::File::open(folder)?;
        let listener = UnixListener::bind(path_of(&opened).join(&name))?;
        Self::new(listener, format!("{mount_point}/{name}"))
    }

    fn new(listener: UnixListener, address: String) -> io::Result<Self> {
        listener.set_nonblocking(true)?;
        let listener = tokio::net::UnixListener::from_std(listener)?;
        Ok(Self { listener, address, token: random_name()? })
    }

    pub(crate) fn entrypoint(&self) -> Vec<String> {
        vec![PATH.to_owned(), self.address.clone()]
    }

    /// The `NAME=VALUE` that the relay's environment must have.
    pub(crate) fn variable(&self) -> String {
        format!("{TOKEN_VARIABLE}={}", self.token)
    }

    pub(super) async fn accept(self) -> io::Result<Relay> {
        let expected = encode(&self.token);
        loop {
            let (mut stream, _) = self.listener.accept().await?;
            let mut greeting = vec![0; expected.len()];
            if stream.read_exact(&mut greeting).await.is_ok() && greeting == expected {
                let stream = stream.into_std()?;
                stream.set_nonblocking(false)?;
                return Ok(Relay(Arc::new(Mutex::new(stream))));
            }
        }
    }
}

impl Relay {
    /// A new IPv4 socket in the relay's network namespace.
    pub(crate) async fn socket(&self) -> io::Result<TcpSocket> {
        let socket = std::net::TcpStream::from(self.descriptor(&["socket"]).await?);
        socket.set_nonblocking(true)?;
        Ok(TcpSocket::from_std_stream(socket))
    }

    /// Likewise for UDP. It is not bound yet.
    pub(crate) async fn udp_socket(&self) -> io::Result<UdpSocket> {
        let socket = std::net::UdpSocket::from(self.descriptor(&["udp-socket"]).await?);
        socket.set_nonblocking(true)?;
        UdpSocket::from_std(socket)
    }

    pub(crate) async fn procfs(&self) -> io::Result<Procfs> {
        self.descriptor(&["procfs"]).await.map(Procfs)
    }

    /// For another relay in this one's network namespace.
    pub(super) async fn listen_on_network(&self) -> io::Result<RelayListener> {
        self.listen(format!("@{}", random_name()?)).await
    }

    /// For another relay that shares this folder with this one.
    pub(crate) async fn listen_in_folder(&self, folder: &str) -> io::Result<RelayListener> {
        self.listen(format!("{folder}/{}", random_name()?)).await
    }

    /// Makes a file or folder in the container equal to another.
    pub(crate) async fn mirror(&self, original: &str, copy: &str) -> io::Result<()> {
        self.request(&["mirror", original, copy], MIRROR_TIMEOUT).await.map(drop)
    }

    /// Hands the relay's process over to a program. Returns the pid under which the relay goes on.
    pub(super) async fn execute(&self, command: &[String]) -> io::Result<u32> {
        let arguments = command.join("\0");
        let response = self.request(&["execute", &arguments], RESPONSE_TIMEOUT).await?;
        response.text.parse().map_err(io::Error::other)
    }

    /// Closes the network of the program that [`Self::execute`] will start, and lets it run as
    /// `UID:GID`. The relay stays root, because it must read the memory of that program.
    pub(super) async fn close_network(&self, user: &str) -> io::Result<Source> {
        let listener = self.descriptor(&["filter", user]).await?;
        let calls = self.descriptor(&["calls"]).await?.into();
        Ok(Source::Container { listener, calls, procfs: self.procfs().await? })
    }

    /// Blocks until the kernel has accepted the signal.
    pub(super) fn signal(&self, pid: u32, signal: i32) -> io::Result<()> {
        let request = format!("signal\0{pid}\0{signal}");
        self.exchange(&request, RESPONSE_TIMEOUT).map(drop)
    }

    /// The targets of the links in `/proc/PID/fd`, one on each line. This blocks.
    pub(super) fn open_files(&self, pid: u32) -> io::Result<String> {
        Ok(self.exchange(&format!("open-files\0{pid}"), RESPONSE_TIMEOUT)?.text)
    }

    async fn listen(&self, address: String) -> io::Result<RelayListener> {
        let descriptor = self.descriptor(&["listen", &address]).await?;
        RelayListener::new(descriptor.into(), address)
    }

    async fn descriptor(&self, words: &[&str]) -> io::Result<OwnedFd> {
        let response = self.request(words, RESPONSE_TIMEOUT).await?;
        response.descriptor.ok_or_else(|| io::Error::other("the relay sent no file descriptor"))
    }

    async fn request(&self, words: &[&str], timeout: Duration) -> io::Result<Response> {
        let relay = self.clone();
        let request = words.join("\0");
        tokio::task::spawn_blocking(move || relay.exchange(&request, timeout)).await?
    }

    fn exchange(&self, request: &str, timeout: Duration) -> io::Result<Response> {
        let mut stream = self.0.lock();
        stream.set_read_timeout(Some(timeout))?;
        match stream.write_all(&encode(request)).and_then(|()| receive(&stream)) {
            Ok(response) if response.has_failed => Err(io::Error::other(response.text)),
            Ok(response) => Ok(response),
            Err(error) => {
                // A late response must not be taken for that of the next request.
                let _ = stream.shutdown(Shutdown::Both);
                Err(io::Error::other(format!("the relay does not respond: {error}")))
            }
        }
    }
}

impl Procfs {
    /// A path that is valid as long as `self` exists.
    pub(crate) fn path(&self) -> PathBuf {
        path_of(&self.0)
    }
}

fn path_of(file: &impl AsRawFd) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

fn random_name() -> io::Result<String> {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("no random numbers"))?;
    Ok(format!("ackproof-{:032x}", u128::from_ne_bytes(bytes)))
}

fn encode(text: &str) -> Vec<u8> {
    let mut message = vec![0];
    message.extend((text.len() as u32).to_be_bytes());
    message.extend(text.as_bytes());
    message
}

pub(super) fn receive(mut stream: &UnixStream) -> io::Result<Response> {
    let mut status = [0_u8];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    retry_on_intr(|| {
        recvmsg(stream, &mut [IoSliceMut::new(&mut status)], &mut control, RecvFlags::CMSG_CLOEXEC)
    })?;
    let descriptor = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length > MAX_RESPONSE_BYTES {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut text = vec![0; length as usize];
    stream.read_exact(&mut text)?;
    let text = String::from_utf8_lossy(&text).into_owned();
    Ok(Response { has_failed: status != [0], text, descriptor })
}

#[cfg(test)]
mod tests;
