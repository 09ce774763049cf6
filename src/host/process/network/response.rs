//! Ends a system call that the filter has paused.
#![expect(unsafe_code, reason = "no crate has safe forms of these requests")]

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

use nix::errno::Errno;
use nix::libc;

use super::seccomp::Call;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Response {
    /// The kernel runs the call.
    Continue,
    /// The call returns this, and does nothing.
    Return(usize),
    Fail(Errno),
}

/// Responds to a system call. Does nothing if the caller has been killed meanwhile.
pub(super) fn send(listener: BorrowedFd<'_>, call: &Call, response: Response) {
    let mut message = libc::seccomp_notif_resp { id: call.id, val: 0, error: 0, flags: 0 };
    match response {
        Response::Continue => message.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
        Response::Return(value) => message.val = value as i64,
        Response::Fail(errno) => message.error = -(errno as i32),
    }
    // SAFETY: the request reads a `seccomp_notif_resp`.
    let _ = unsafe { request(listener, libc::SECCOMP_IOCTL_NOTIF_SEND, &message) };
}

/// Whether the caller still waits, so that what was read from its memory is its request.
pub(super) fn is_awaited(listener: BorrowedFd<'_>, call: &Call) -> bool {
    // SAFETY: the request reads a 64-bit id.
    unsafe { request(listener, libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &call.id) }.is_ok()
}

/// Puts another socket under the descriptor of the call's own.
pub(super) fn replace_socket(
    listener: BorrowedFd<'_>,
    call: &Call,
    socket: BorrowedFd<'_>,
) -> io::Result<()> {
    let message = libc::seccomp_notif_addfd {
        id: call.id,
        flags: libc::SECCOMP_ADDFD_FLAG_SETFD as u32,
        srcfd: socket.as_raw_fd().cast_unsigned(),
        newfd: call.arguments[0] as u32,
        newfd_flags: call.flags & libc::O_CLOEXEC.cast_unsigned(),
    };
    // SAFETY: the request reads a `seccomp_notif_addfd`.
    Ok(unsafe { request(listener, libc::SECCOMP_IOCTL_NOTIF_ADDFD, &message) }?)
}

/// Whether the kernel has the newest of these requests, from Linux 5.9. It then looks for the id.
pub(super) fn is_supported(listener: BorrowedFd<'_>) -> bool {
    let srcfd = listener.as_raw_fd().cast_unsigned();
    let message = libc::seccomp_notif_addfd { id: 0, flags: 0, srcfd, newfd: 0, newfd_flags: 0 };
    // SAFETY: the request reads a `seccomp_notif_addfd`.
    unsafe { request(listener, libc::SECCOMP_IOCTL_NOTIF_ADDFD, &message) == Err(Errno::ENOENT) }
}

/// Repeats a request that a signal has interrupted, because the caller would wait for ever.
///
/// # Safety
/// `T` must be the type that the request reads.
unsafe fn request<T>(listener: BorrowedFd<'_>, code: libc::Ioctl, message: &T) -> nix::Result<()> {
    loop {
        // SAFETY: the caller vouches for the type.
        let result =
            unsafe { libc::ioctl(listener.as_raw_fd(), code, std::ptr::from_ref(message)) };
        match Errno::result(result) {
            Err(Errno::EINTR) => {}
            result => return result.map(drop),
        }
    }
}
