//! Reads integers and strings from the front of a byte slice, and advances the slice. Each function
//! returns `None` if the slice is too short. None allocates for a length that it has only read.

pub(crate) fn take<'a>(bytes: &mut &'a [u8], length: usize) -> Option<&'a [u8]> {
    bytes.split_off(..length)
}

pub(crate) fn take_array<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    take(bytes, N)?.try_into().ok()
}

/// A four-byte, big-endian length.
pub(crate) fn take_length(bytes: &mut &[u8]) -> Option<usize> {
    usize::try_from(u32::from_be_bytes(take_array(bytes)?)).ok()
}

/// An unsigned varint: seven bits per byte, least significant first.
pub(crate) fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let [byte] = take_array(bytes)?;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

/// A signed varint, with its sign in the lowest bit.
pub(crate) fn take_zigzag(bytes: &mut &[u8]) -> Option<i64> {
    let number = take_varint(bytes)?;
    Some((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
}

/// A NUL-terminated string. The terminator is consumed but not returned.
pub(crate) fn take_c_string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = bytes.iter().position(|byte| *byte == 0)?;
    let string = take(bytes, length)?;
    take(bytes, 1)?;
    Some(string)
}

pub(crate) fn lossy_string(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Whether a list of words, separated by spaces, has this one in any case.
pub(crate) fn is_listed(list: &str, word: impl AsRef<[u8]>) -> bool {
    list.split(' ').any(|listed| listed.as_bytes().eq_ignore_ascii_case(word.as_ref()))
}
