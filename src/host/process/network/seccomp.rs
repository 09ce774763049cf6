//! The kernel's side of a closed network: a seccomp filter that pauses each system call with a
//! destination address until a supervisor has decided on it. See `seccomp_unotify(2)`.
//!
//! The relay compiles this file too, so it uses no crate and no other module.
#![expect(unsafe_code, reason = "std lacks these system calls, and the relay has no crates")]

use std::collections::BTreeMap;
use std::ffi::{CString, c_char, c_int, c_long, c_ulong, c_void};
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::path::Path;
use std::sync::Arc;

/// The numbers that differ between architectures.
struct Abi {
    audit_arch: u32,
    connect: u32,
    sendto: u32,
    sendmsg: u32,
    sendmmsg: u32,
    seccomp: c_long,
}

const GENERIC: Abi =
    Abi { audit_arch: 0, connect: 203, sendto: 206, sendmsg: 211, sendmmsg: 269, seccomp: 277 };
const ABI: Option<Abi> = if cfg!(target_arch = "x86_64") {
    let audit_arch = 0xC000_003E;
    Some(Abi { audit_arch, connect: 42, sendto: 44, sendmsg: 46, sendmmsg: 307, seccomp: 317 })
} else if cfg!(target_arch = "aarch64") {
    Some(Abi { audit_arch: 0xC000_00B7, ..GENERIC })
} else if cfg!(target_arch = "riscv64") {
    Some(Abi { audit_arch: 0xC000_00F3, ..GENERIC })
} else {
    None
};

const IO_URING_SETUP: u32 = 425;
/// The system calls of the x32 ABI start at this number.
const FIRST_X32_CALL: u32 = 0x4000_0000;
const MSG_NOSIGNAL: u32 = 0x4000;
const MSG_FASTOPEN: u32 = 0x2000_0000;
const ENOSYS: u32 = 38;
const PR_SET_NO_NEW_PRIVS: c_int = 38;
const SET_MODE_FILTER: c_long = 1;
const FLAG_SPEC_ALLOW: c_long = 1 << 2;
const FLAG_NEW_LISTENER: c_long = 1 << 3;
const FLAG_WAIT_KILLABLE_RECV: c_long = 1 << 5;
const IOCTL_RECEIVE: c_ulong = 0xC050_2100;

/// `struct sock_filter`: one instruction of classic BPF.
#[repr(C)]
struct Instruction {
    code: u16,
    skip_if_true: u8,
    skip_if_false: u8,
    operand: u32,
}

/// `struct sock_fprog`.
#[repr(C)]
struct Program<'a> {
    length: u16,
    first: &'a Instruction,
}

/// `struct seccomp_notif`.
#[repr(C)]
#[derive(Default)]
struct Notification {
    id: u64,
    thread: u32,
    flags: u32,
    number: u32,
    audit_arch: u32,
    instruction_pointer: u64,
    arguments: [u64; 6],
}

unsafe extern "C" {
    fn getxattr(path: *const c_char, name: *const c_char, value: *mut c_void, size: usize)
    -> isize;
    fn ioctl(descriptor: c_int, request: c_ulong, ...) -> c_int;
    fn prctl(option: c_int, ...) -> c_int;
    fn syscall(number: c_long, ...) -> c_long;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Connect,
    SendTo,
    SendMessage,
    SendMessages,
}

/// The protocol of a socket. `Other` includes TCP and Unix sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Other,
    Udp,
    UdpV6,
}

/// A paused system call on a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Call {
    pub(crate) id: u64,
    pub(crate) pid: u32,
    pub(crate) operation: Operation,
    /// The first is the socket's descriptor.
    pub(crate) arguments: [u64; 6],
    pub(crate) protocol: Protocol,
    /// The flags of a UDP socket's descriptor, such as `O_NONBLOCK`.
    pub(crate) flags: u32,
}

/// Receives the calls of all processes that have inherited one filter.
#[derive(Debug)]
pub(crate) struct Receiver {
    pub(crate) listener: OwnedFd,
    /// By pid. Yama lets only an ancestor open a process's memory, so an orphan needs the file that
    /// was opened while its launcher ran.
    memories: BTreeMap<u32, Arc<File>>,
}

/// Filters the calling thread and all its future descendants, and returns the listener. It
/// allocates nothing, so it can run between `fork` and `exec`.
pub(crate) fn install() -> io::Result<OwnedFd> {
    let abi = ABI.ok_or(io::ErrorKind::Unsupported)?;
    let instructions = filter(&abi);
    let program = Program { length: instructions.len() as u16, first: &instructions[0] };
    const UNUSED: c_ulong = 0;
    // SAFETY: this option takes no pointer.
    if unsafe { prctl(PR_SET_NO_NEW_PRIVS, 1 as c_ulong, UNUSED, UNUSED, UNUSED) } < 0 {
        return Err(io::Error::last_os_error());
    }
    // The first flag keeps a signal from interrupting a call that is being decided. It needs
    // Linux 5.19.
    for optional_flag in [FLAG_WAIT_KILLABLE_RECV, 0] {
        let flags = FLAG_NEW_LISTENER | FLAG_SPEC_ALLOW | optional_flag;
        // SAFETY: the program refers to as many instructions as its length says.
        let listener = unsafe { syscall(abi.seccomp, SET_MODE_FILTER, flags, &raw const program) };
        if listener >= 0 {
            // SAFETY: the descriptor is new, so it has no other owner.
            return Ok(unsafe { OwnedFd::from_raw_fd(listener as c_int) });
        }
    }
    Err(io::Error::last_os_error())
}

/// The filter cannot see whether `sendmsg` has an address. `MSG_NOSIGNAL` only has a meaning for
/// a stream, and marks the many writes of librdkafka and Pulsar's C++ client, so those go on.
///
/// io_uring and other ABIs would connect unseen, so they fail. Libraries then do without io_uring,
/// as under Docker's default profile.
fn filter(abi: &Abi) -> [Instruction; 17] {
    // Offsets in `struct seccomp_data`.
    const NUMBER: u32 = 0;
    const AUDIT_ARCH: u32 = 4;
    const SENDMSG_FLAGS: u32 = 16 + 2 * 8;
    const SENDTO_ADDRESS_LENGTH: u32 = 16 + 5 * 8;
    // Positions in the program.
    const SENDTO: u8 = 12;
    const ALLOW: u8 = 14;
    const NOTIFY: u8 = 15;
    const FAIL: u8 = 16;
    const IF_EQUAL: u16 = 0x15;
    const IF_AT_LEAST: u16 = 0x35;

    let step = |code, operand| Instruction { code, skip_if_true: 0, skip_if_false: 0, operand };
    let load = |offset| step(0x20, offset);
    let keep_bits = |mask| step(0x54, mask);
    let finish = |action| step(0x06, action);
    let jump = |position: u8, code, operand, [if_true, if_false]: [u8; 2]| Instruction {
        skip_if_true: if_true - position - 1,
        skip_if_false: if_false - position - 1,
        ..step(code, operand)
    };
    [
        load(AUDIT_ARCH),
        jump(1, IF_EQUAL, abi.audit_arch, [2, FAIL]),
        load(NUMBER),
        jump(3, IF_AT_LEAST, FIRST_X32_CALL, [FAIL, 4]),
        jump(4, IF_EQUAL, IO_URING_SETUP, [FAIL, 5]),
        jump(5, IF_EQUAL, abi.connect, [NOTIFY, 6]),
        jump(6, IF_EQUAL, abi.sendmmsg, [NOTIFY, 7]),
        jump(7, IF_EQUAL, abi.sendto, [SENDTO, 8]),
        jump(8, IF_EQUAL, abi.sendmsg, [9, ALLOW]),
        load(SENDMSG_FLAGS),
        keep_bits(MSG_NOSIGNAL | MSG_FASTOPEN),
        jump(11, IF_EQUAL, MSG_NOSIGNAL, [ALLOW, NOTIFY]),
        load(SENDTO_ADDRESS_LENGTH),
        jump(13, IF_EQUAL, 0, [ALLOW, NOTIFY]),
        finish(0x7FFF_0000),
        finish(0x7FC0_0000),
        finish(0x0005_0000 | ENOSYS),
    ]
}

impl Receiver {
    pub(crate) fn new(listener: OwnedFd) -> Self {
        Self { listener, memories: BTreeMap::new() }
    }

    /// Waits for the next call, and returns it with its process's memory, if that can be opened.
    /// `None` if a signal has ended the call or the wait.
    pub(crate) fn receive(&mut self) -> io::Result<Option<(Call, Option<Arc<File>>)>> {
        let abi = ABI.ok_or(io::ErrorKind::Unsupported)?;
        let mut notification = Notification::default();
        // SAFETY: the request fills a zeroed `seccomp_notif`.
        if unsafe { ioctl(self.listener.as_raw_fd(), IOCTL_RECEIVE, &raw mut notification) } < 0 {
            let error = io::Error::last_os_error();
            let has_ended =
                matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::Interrupted);
            return if has_ended { Ok(None) } else { Err(error) };
        }
        let Notification { id, thread, number, arguments, .. } = notification;
        let operation = match number {
            _ if number == abi.connect => Operation::Connect,
            _ if number == abi.sendto => Operation::SendTo,
            _ if number == abi.sendmsg => Operation::SendMessage,
            _ => Operation::SendMessages,
        };
        let socket = arguments[0] as c_int;
        let protocol = protocol_of(thread, socket);
        let flags = match protocol {
            Protocol::Other => None,
            _ => number_in(&format!("/proc/{thread}/fdinfo/{socket}"), "flags:", 8),
        };
        let pid = number_in(&format!("/proc/{thread}/status"), "Tgid:", 10).unwrap_or(thread);
        let call = Call { id, pid, operation, arguments, protocol, flags: flags.unwrap_or(0) };
        Ok(Some((call, self.memory_of(pid, thread))))
    }

    fn memory_of(&mut self, pid: u32, thread: u32) -> Option<Arc<File>> {
        if !self.memories.contains_key(&pid) {
            self.memories.retain(|known, _| Path::new(&format!("/proc/{known}")).exists());
        }
        if let Ok(memory) = File::open(format!("/proc/{thread}/mem")) {
            self.memories.insert(pid, Arc::new(memory));
        }
        self.memories.get(&pid).cloned()
    }
}

fn protocol_of(thread: u32, socket: c_int) -> Protocol {
    let path = CString::new(format!("/proc/{thread}/fd/{socket}")).unwrap_or_default();
    let attribute = c"system.sockprotoname";
    let mut name = [0_u8; 32];
    // SAFETY: both strings end with a null byte, and the size is that of the buffer.
    unsafe { getxattr(path.as_ptr(), attribute.as_ptr(), name.as_mut_ptr().cast(), name.len()) };
    match name.split(|byte| *byte == 0).next() {
        Some(b"UDP") => Protocol::Udp,
        Some(b"UDPv6") => Protocol::UdpV6,
        _ => Protocol::Other,
    }
}

/// The number after a label in a file of `/proc`. A program's name there need not be UTF-8.
fn number_in(path: &str, label: &str, radix: u32) -> Option<u32> {
    let bytes = fs::read(path).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let digits = text.lines().find_map(|line| line.strip_prefix(label))?;
    u32::from_str_radix(digits.trim(), radix).ok()
}

impl Call {
    /// The text in which a relay passes a call to the runner.
    #[allow(dead_code, reason = "only the relay calls it")]
    pub(crate) fn encode(&self) -> String {
        let Self { id, pid, operation, arguments, protocol, flags } = *self;
        let header = [id, pid.into(), operation as u64, protocol as u64, flags.into()];
        Vec::from_iter(header.iter().chain(&arguments).map(u64::to_string)).join(" ")
    }

    #[allow(dead_code, reason = "only the runner calls it")]
    pub(crate) fn decode(text: &str) -> Option<Self> {
        use Operation::{Connect, SendMessage, SendMessages, SendTo};
        let numbers: Option<Vec<u64>> = text.split(' ').map(|word| word.parse().ok()).collect();
        let [id, pid, operation, protocol, flags, arguments @ ..] =
            <[u64; 11]>::try_from(numbers?).ok()?;
        Some(Self {
            id,
            pid: pid.try_into().ok()?,
            operation: *[Connect, SendTo, SendMessage, SendMessages].get(operation as usize)?,
            arguments,
            protocol: *[Protocol::Other, Protocol::Udp, Protocol::UdpV6].get(protocol as usize)?,
            flags: flags.try_into().ok()?,
        })
    }
}
