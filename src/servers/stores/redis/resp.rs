//! Splits RESP2 and RESP3 into values, without recursion or copies.

use std::borrow::Cow;

use crate::wire::{FRAME_MAX, FrameLength};

/// The first line of a value.
struct Header<'a> {
    tag: u8,
    text: &'a [u8],
    length: usize,
}

impl<'a> Header<'a> {
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let length = memchr::memchr(b'\n', bytes)? + 1;
        Some(Self { tag: bytes[0], text: bytes[1..length].trim_ascii_end(), length })
    }

    /// `None` for a null, whose size is -1.
    fn size(&self) -> Option<usize> {
        number(self.text).map(|size| size.min(FRAME_MAX))
    }
}

pub(super) fn number(text: &[u8]) -> Option<usize> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// A request that is not an array is an inline command, which is one line.
pub(super) fn request_length(bytes: &[u8]) -> FrameLength {
    match Header::parse(bytes) {
        Some(line) if line.tag != b'*' => FrameLength::Bytes(line.length),
        _ => response_length(bytes),
    }
}

pub(super) fn response_length(bytes: &[u8]) -> FrameLength {
    match value_length(bytes) {
        Some(length) => FrameLength::Bytes(length),
        None if bytes.len() > FRAME_MAX => FrameLength::Bytes(bytes.len()),
        None => FrameLength::NeedsMoreBytes,
    }
}

/// The length of the first value, which may be known before the last string has arrived.
fn value_length(bytes: &[u8]) -> Option<usize> {
    let mut length = 0;
    let mut missing_values = 1_usize;
    while missing_values > 0 && length <= FRAME_MAX {
        let header = Header::parse(bytes.get(length..)?)?;
        length += header.length;
        missing_values -= 1;
        match (header.tag, header.size()) {
            (b'$' | b'!' | b'=', Some(size)) => length += size + 2,
            (b'*' | b'~' | b'>', Some(size)) => missing_values += size,
            (b'%', Some(size)) => missing_values += 2 * size,
            // Attributes precede the value that they describe.
            (b'|', Some(size)) => missing_values += 2 * size + 1,
            _ => {}
        }
    }
    Some(length)
}

/// One complete value.
#[derive(Clone, Copy)]
pub(super) struct Value<'a>(&'a [u8]);

impl<'a> Value<'a> {
    /// Skips any attributes.
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        let value = Self(bytes);
        if value.tag() == b'|' { value.items().last().unwrap_or(value) } else { value }
    }

    pub(crate) fn tag(self) -> u8 {
        self.0.first().copied().unwrap_or_default()
    }

    /// The content of a string, a number or an error.
    pub(crate) fn text(self) -> &'a [u8] {
        let Some(header) = Header::parse(self.0) else { return &[] };
        match (header.tag, header.size()) {
            (b'$' | b'!' | b'=', Some(size)) => {
                self.0.get(header.length..header.length + size).unwrap_or_default()
            }
            _ => header.text,
        }
    }

    /// Empty unless it is an aggregate.
    pub(crate) fn items(self) -> impl Iterator<Item = Value<'a>> {
        let header = Header::parse(self.0).filter(|header| b"*~>%|".contains(&header.tag));
        let mut rest = &self.0[header.map_or(self.0.len(), |header| header.length)..];
        std::iter::from_fn(move || {
            let (item, following) = rest.split_at_checked(value_length(rest)?)?;
            rest = following;
            Some(Value(item))
        })
    }

    pub(crate) fn is_error(self) -> bool {
        matches!(self.tag(), b'-' | b'!')
    }

    pub(crate) fn is_null(self) -> bool {
        matches!(self.0, b"_\r\n" | b"$-1\r\n" | b"*-1\r\n")
    }

    /// Whether it is null, the integer 0 or an empty aggregate.
    pub(crate) fn is_nothing(self) -> bool {
        self.is_null() || matches!(self.0, [b':' | b'*' | b'~' | b'%', b'0', b'\r', b'\n'])
    }
}

/// The name and arguments of a request.
pub(super) fn words(request: &[u8]) -> Vec<Cow<'_, [u8]>> {
    if request.starts_with(b"*") {
        return Value(request).items().map(|item| Cow::Borrowed(item.text())).collect();
    }
    let words = shlex::bytes::split(request.trim_ascii()).unwrap_or_default();
    words.into_iter().map(Cow::Owned).collect()
}
