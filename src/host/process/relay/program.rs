//! The relay: a program that acts for the runner inside a container. The build script links it
//! statically, without any crate, so that it runs in every image.
//!
//! It connects to the Unix socket in its argument, sends its token, and answers requests. A message
//! is a status byte, a 32-bit length and a text. A response can carry a file descriptor.
#![expect(unsafe_code, reason = "std lacks these system calls, and no crate is available")]

mod disk;
#[path = "../network/seccomp.rs"]
mod seccomp;

use std::ffi::{c_int, c_long};
use std::fs::{self, File, Metadata};
use std::io::{self, IoSlice, Read, Write};
use std::mem::offset_of;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

const TOKEN_VARIABLE: &str = "ACKPROOF_RELAY_TOKEN";
/// As in a shell.
const CANNOT_EXECUTE: u8 = 127;
const AF_INET: c_int = 2;
const SOCK_STREAM: c_int = 1;
const SOCK_DGRAM: c_int = 2;
const SOL_SOCKET: c_int = 1;
const SCM_RIGHTS: c_int = 1;
const MSG_NOSIGNAL: c_int = 0x4000;
const PR_CAPBSET_DROP: c_int = 24;
const CAP_SYS_PTRACE: c_long = 19;
#[cfg(target_arch = "x86_64")]
const SYS_CLONE: c_long = 56;
#[cfg(any(target_arch = "aarch64", target_arch = "riscv64"))]
const SYS_CLONE: c_long = 220;

/// `struct cmsghdr`, with one descriptor.
#[repr(C)]
struct ControlMessage {
    length: usize,
    level: c_int,
    kind: c_int,
    descriptor: c_int,
}

/// `struct msghdr`.
#[repr(C)]
struct MessageHeader<'a> {
    address: Option<&'a u8>,
    address_length: u32,
    slices: &'a IoSlice<'a>,
    slice_count: usize,
    control: &'a ControlMessage,
    control_length: usize,
    flags: c_int,
}

unsafe extern "C" {
    safe fn kill(pid: c_int, signal: c_int) -> c_int;
    safe fn setfsgid(group: u32) -> c_int;
    safe fn setfsuid(user: u32) -> c_int;
    safe fn setsid() -> c_int;
    safe fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int;
    fn fork() -> c_int;
    fn prctl(option: c_int, ...) -> c_int;
    fn sendmsg(socket: c_int, message: &MessageHeader, flags: c_int) -> isize;
    fn syscall(number: c_long, ...) -> c_long;
}

enum Response {
    Done,
    Text(String),
    Descriptor(OwnedFd),
    Failed(io::Error),
}

/// What the relay needs for a program whose network is closed.
#[derive(Default)]
struct ClosedNetwork {
    /// The ids of the program's user and group.
    user: Option<(u32, u32)>,
    listener: Option<OwnedFd>,
    /// Carries the program's paused calls to the runner.
    calls: Option<UnixStream>,
}

fn main() -> ExitCode {
    let address = std::env::args().nth(1).unwrap_or_default();
    let outcome = if address == "--disk" { disk::serve() } else { serve(&address) };
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    eprintln!("ackproof: {error}");
    ExitCode::from(CANNOT_EXECUTE)
}

fn serve(address: &str) -> io::Result<()> {
    let runner = UnixStream::connect_addr(&parse_address(address)?)?;
    send(&runner, Response::Text(std::env::var(TOKEN_VARIABLE).unwrap_or_default()))?;
    let mut network = ClosedNetwork::default();
    while let Ok(request) = receive(&runner) {
        let words: Vec<&str> = request.split('\0').collect();
        let response = match words.as_slice() {
            ["filter", user] => network.install_filter(user).unwrap_or_else(Response::Failed),
            ["calls"] => network.open_calls().unwrap_or_else(Response::Failed),
            ["execute", program, arguments @ ..] => {
                execute(program, arguments, std::mem::take(&mut network))?
            }
            words => handle(words).unwrap_or_else(Response::Failed),
        };
        send(&runner, response)?;
    }
    // Docker 20.10 can deadlock if several containers leave a network at the same time, so an
    // anchor waits for its removal.
    while std::env::args().any(|argument| argument == "--stay") {
        std::thread::park();
    }
    Ok(())
}

fn handle(request: &[&str]) -> io::Result<Response> {
    let number = |word: &str| word.parse::<c_int>().map_err(io::Error::other);
    Ok(match request {
        ["procfs"] => Response::Descriptor(File::open("/proc")?.into()),
        ["socket"] => Response::Descriptor(new_socket(SOCK_STREAM)?),
        ["udp-socket"] => Response::Descriptor(new_socket(SOCK_DGRAM)?),
        ["listen", address] => {
            Response::Descriptor(UnixListener::bind_addr(&parse_address(address)?)?.into())
        }
        ["signal", pid, signal] => {
            checked(kill(number(pid)?, number(signal)?))?;
            Response::Done
        }
        ["open-files", pid] => Response::Text(open_files(&Path::new("/proc").join(pid))?),
        ["mirror", original, copy] => {
            Path::new(copy).parent().map_or(Ok(()), fs::create_dir_all)?;
            mirror(Path::new(original), Path::new(copy))?;
            Response::Done
        }
        _ => return Err(io::ErrorKind::Unsupported.into()),
    })
}

fn new_socket(kind: c_int) -> io::Result<OwnedFd> {
    let descriptor = checked(socket(AF_INET, kind, 0))?;
    // SAFETY: the descriptor is new, so it has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(descriptor) })
}

/// Replaces this process with the program, which so has the pid that it would have without a relay.
/// Only a child returns, to answer further requests. The response has its pid.
fn execute(program: &str, arguments: &[&str], network: ClosedNetwork) -> io::Result<Response> {
    const NONE: c_long = 0;
    // A child without an exit signal is hidden from a program that waits for all its children.
    // SAFETY: without flags, this is a fork, and the process has one thread.
    let mut child = unsafe { syscall(SYS_CLONE, NONE, NONE, NONE, NONE, NONE) };
    if child < 0 {
        // SAFETY: as above. An emulator may support only this form.
        child = checked(unsafe { fork() })?.into();
    }
    if child == 0 {
        // Scripts signal their whole process group.
        setsid();
        if let Some((listener, calls)) = network.listener.zip(network.calls) {
            std::thread::Builder::new().spawn(move || forward_calls(listener, &calls))?;
        }
        return Ok(Response::Text(std::process::id().to_string()));
    }
    let mut command = Command::new(program);
    if let Some((user, group)) = network.user {
        // SAFETY: this option takes no pointer.
        unsafe { prctl(PR_CAPBSET_DROP, CAP_SYS_PTRACE) };
        command.uid(user).gid(group);
        if user != 0 && std::env::var("HOME").is_ok_and(|home| home == home_of(0)) {
            command.env("HOME", home_of(user));
        }
    }
    let error = command.args(arguments).env_remove(TOKEN_VARIABLE).exec();
    Err(io::Error::other(format!("cannot run `{program}`: {error}")))
}

/// The `HOME` that the engine gives a user, unless the image or the suite sets one.
fn home_of(user: u32) -> String {
    let accounts = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let home = accounts.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
        [_name, _password, id, _group, _comment, home, ..] if id.parse() == Ok(user) => Some(home),
        _ => None,
    });
    home.unwrap_or("/").to_owned()
}

impl ClosedNetwork {
    /// `user` is `UID:GID`. The response has the filter's listener.
    fn install_filter(&mut self, user: &str) -> io::Result<Response> {
        let (user, group) = user.split_once(':').unwrap_or_default();
        let id = |digits: &str| digits.parse().map_err(io::Error::other);
        self.user = Some((id(user)?, id(group)?));
        let listener = self.listener.insert(seccomp::install()?);
        Ok(Response::Descriptor(listener.try_clone()?))
    }

    fn open_calls(&mut self) -> io::Result<Response> {
        let (relay_end, runner_end) = UnixStream::pair()?;
        self.calls = Some(relay_end);
        Ok(Response::Descriptor(runner_end.into()))
    }
}

/// Sends each paused call to the runner, with its process's memory. The runner responds to it.
fn forward_calls(listener: OwnedFd, runner: &UnixStream) -> io::Result<()> {
    let mut receiver = seccomp::Receiver::new(listener);
    loop {
        let Some((call, memory)) = receiver.receive()? else { continue };
        match memory {
            Some(memory) => send_descriptor(runner, &call.encode(), memory.as_fd())?,
            None => send(runner, Response::Text(call.encode()))?,
        }
    }
}

/// One line for each descriptor of a process.
fn open_files(process: &Path) -> io::Result<String> {
    // In a container, even root can read them only as their owner.
    let owner = process.metadata()?;
    setfsgid(owner.gid());
    setfsuid(owner.uid());
    let entries = fs::read_dir(process.join("fd"))?;
    let targets = entries.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    Ok(targets.map(|target| target.display().to_string() + "\n").collect())
}

/// Makes `copy` equal to `original`, and rewrites only the files that differ. It follows no link.
fn mirror(original: &Path, copy: &Path) -> io::Result<()> {
    let wanted = original.symlink_metadata()?;
    match copy.symlink_metadata() {
        Ok(found) if found.is_dir() && wanted.is_dir() => {}
        Ok(found) if found.is_file() && version(&found) == version(&wanted) => return Ok(()),
        Ok(_) => remove(copy)?,
        Err(_) => {}
    }
    if wanted.is_symlink() {
        return symlink(fs::read_link(original)?, copy);
    }
    if wanted.is_dir() {
        mirror_entries(original, copy)?;
    } else {
        fs::copy(original, copy)?;
    }
    lchown(copy, Some(wanted.uid()), Some(wanted.gid()))?;
    fs::set_permissions(copy, wanted.permissions())?;
    File::open(copy)?.set_modified(wanted.modified()?)
}

fn mirror_entries(original: &Path, copy: &Path) -> io::Result<()> {
    fs::create_dir_all(copy)?;
    for entry in fs::read_dir(copy)? {
        let entry = entry?;
        if original.join(entry.file_name()).symlink_metadata().is_err() {
            remove(&entry.path())?;
        }
    }
    for entry in fs::read_dir(original)? {
        let entry = entry?;
        mirror(&entry.path(), &copy.join(entry.file_name()))?;
    }
    Ok(())
}

fn version(file: &Metadata) -> impl PartialEq {
    (file.len(), file.modified().ok(), file.mode(), file.uid(), file.gid())
}

fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}

/// `@NAME` is an abstract address, which belongs to the network namespace.
fn parse_address(address: &str) -> io::Result<SocketAddr> {
    match address.strip_prefix('@') {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(address),
    }
}

fn receive(mut runner: &UnixStream) -> io::Result<String> {
    let mut header = [0; 5];
    runner.read_exact(&mut header)?;
    let [_status, length @ ..] = header;
    let mut text = vec![0; u32::from_be_bytes(length) as usize];
    runner.read_exact(&mut text)?;
    String::from_utf8(text).map_err(io::Error::other)
}

fn send(mut runner: &UnixStream, response: Response) -> io::Result<()> {
    let (status, text) = match response {
        Response::Done => (0, String::new()),
        Response::Text(text) => (0, text),
        Response::Failed(error) => (1, error.to_string()),
        Response::Descriptor(descriptor) => return send_descriptor(runner, "", descriptor.as_fd()),
    };
    runner.write_all(&encode(status, &text))
}

fn encode(status: u8, text: &str) -> Vec<u8> {
    let length = (text.len() as u32).to_be_bytes();
    [&[status], length.as_slice(), text.as_bytes()].concat()
}

fn send_descriptor(runner: &UnixStream, text: &str, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let bytes = encode(0, text);
    let message = MessageHeader {
        address: None,
        address_length: 0,
        slices: &IoSlice::new(&bytes),
        slice_count: 1,
        control: &ControlMessage {
            length: offset_of!(ControlMessage, descriptor) + size_of::<c_int>(),
            level: SOL_SOCKET,
            kind: SCM_RIGHTS,
            descriptor: descriptor.as_raw_fd(),
        },
        control_length: size_of::<ControlMessage>(),
        flags: 0,
    };
    // The relay has the filter too, which lets a call with this flag pass.
    // SAFETY: the counts and lengths are those of the referenced values.
    let sent = unsafe { sendmsg(runner.as_raw_fd(), &message, MSG_NOSIGNAL) };
    checked(sent as c_int).map(drop)
}

fn checked(result: c_int) -> io::Result<c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}
