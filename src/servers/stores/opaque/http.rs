//! Recognises HTTP, and keeps a request in one piece although many clients send its body later.

use memchr::memmem;

use super::verbs::Verb;
use crate::names::interaction::{Operation, tcp};

const HEAD_END: &[u8] = b"\r\n\r\n";

/// `None` unless the bytes start with a request line.
pub(super) fn verb(bytes: &[u8]) -> Option<Verb> {
    let line = &bytes[..memchr::memchr(b'\r', bytes)?];
    let words = Vec::from_iter(line.splitn(3, |byte| *byte == b' '));
    match words[..] {
        [b"PRI", _, b"HTTP/2.0"] => Some(Verb::Session),
        [method, _, b"HTTP/1.1" | b"HTTP/1.0"] => {
            let is_read = matches!(method, b"GET" | b"HEAD" | b"OPTIONS");
            Some(Verb::Work(if is_read { Operation::Read } else { Operation::Call }, tcp::HTTP))
        }
        _ => None,
    }
}

/// `None` unless the client will send that many bytes without waiting for the server.
pub(super) fn request_length(bytes: &[u8]) -> Option<usize> {
    verb(bytes)?;
    let head_length = memmem::find(bytes, HEAD_END)? + HEAD_END.len();
    let head = String::from_utf8_lossy(&bytes[..head_length]).to_ascii_lowercase();
    let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name));
    if header("expect:").or(header("transfer-encoding:")).is_some() {
        return None;
    }
    head_length.checked_add(header("content-length:")?.trim().parse().ok()?)
}

/// A lone `100 Continue`, after which the request has yet to be handled.
pub(super) fn is_interim_response(bytes: &[u8]) -> bool {
    bytes.starts_with(b"HTTP/1.1 100 ") && memmem::find_iter(bytes, HEAD_END).count() == 1
}
