//! Reads the certificates of a JKS truststore. They are not encrypted, so this needs no password.

/// The magic number and version 2.
const HEADER: &[u8] = b"\xfe\xed\xfe\xed\0\0\0\x02";
const TRUSTED_CERTIFICATE_TAG: usize = 2;
const TIMESTAMP_BYTES: usize = 8;

/// Each in DER. `None` for another format, a damaged store, or one with a private key.
pub(super) fn certificates(store: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut rest = store.strip_prefix(HEADER)?;
    let mut certificates = Vec::new();
    for _ in 0..take_number(&mut rest, 4)? {
        if take_number(&mut rest, 4)? != TRUSTED_CERTIFICATE_TAG {
            return None;
        }
        let _alias = take_field(&mut rest, 2)?;
        rest = rest.get(TIMESTAMP_BYTES..)?;
        let _certificate_type = take_field(&mut rest, 2)?;
        certificates.push(take_field(&mut rest, 4)?.to_vec());
    }
    Some(certificates)
}

fn take_number(rest: &mut &[u8], width: usize) -> Option<usize> {
    let bytes = rest.split_off(..width)?;
    Some(bytes.iter().fold(0, |number, byte| number * 256 + usize::from(*byte)))
}

fn take_field<'a>(rest: &mut &'a [u8], length_width: usize) -> Option<&'a [u8]> {
    let length = take_number(rest, length_width)?;
    rest.split_off(..length)
}
