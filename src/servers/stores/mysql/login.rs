//! The packets in which a server and a client agree on their capabilities.

use super::packet::{HEADER_BYTES, take_string, take_u8, take_u16, take_u32};
use crate::wire::primitives::{lossy_string, take, take_c_string};

const PROTOCOL_VERSION: u8 = 10;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Capabilities(pub u32);

impl Capabilities {
    const CONNECT_WITH_DB: u32 = 1 << 3;
    pub(crate) const COMPRESSION: u32 = (1 << 5) | (1 << 26);
    pub(crate) const TLS: u32 = 1 << 11;
    const LONG_AUTH_DATA: u32 = 1 << 21;
    pub(crate) const DEPRECATE_EOF: u32 = 1 << 24;
    pub(crate) const QUERY_ATTRIBUTES: u32 = 1 << 27;

    pub(crate) fn has(self, flags: u32) -> bool {
        self.0 & flags != 0
    }
}

/// The server's first packet.
pub(super) struct Greeting {
    pub version: String,
    pub capabilities: Capabilities,
    /// The positions in the frame of the two halves of the capabilities.
    offsets: [usize; 2],
}

impl Greeting {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        let [_, _, 0, 0, PROTOCOL_VERSION, b'1'..=b'9', ..] = frame else { return None };
        let mut rest = &frame[HEADER_BYTES + 1..];
        let version = lossy_string(take_c_string(&mut rest)?);
        // The connection id, the start of the nonce and a filler.
        take(&mut rest, 4 + 8 + 1)?;
        let low_offset = frame.len() - rest.len();
        let low = take_u16(&mut rest)?;
        // The character set and the status.
        take(&mut rest, 1 + 2)?;
        let high_offset = frame.len() - rest.len();
        let high = take_u16(&mut rest)?;
        let capabilities = Capabilities((u32::from(high) << 16) | u32::from(low));
        Some(Self { version, capabilities, offsets: [low_offset, high_offset] })
    }

    /// The nonce in the frame that this was parsed from.
    pub(crate) fn nonce(&self, frame: &[u8]) -> Option<Vec<u8>> {
        let [low_offset, high_offset] = self.offsets;
        // A filler separates the first part from the capabilities.
        let first_part = frame.get(low_offset - 9..low_offset - 1)?;
        // The capabilities, the nonce's length and ten reserved bytes precede the second.
        let second_part = frame.get(high_offset + 2 + 1 + 10..)?.get(..12)?;
        Some([first_part, second_part].concat())
    }

    /// Removes capabilities from the frame that this was parsed from.
    pub(crate) fn withdraw(&self, flags: u32, frame: &mut [u8]) {
        let remaining = (self.capabilities.0 & !flags).to_le_bytes();
        for (offset, half) in self.offsets.into_iter().zip(remaining.chunks(2)) {
            frame[offset..offset + 2].copy_from_slice(half);
        }
    }
}

/// The client's answer to the greeting.
pub(super) enum Login {
    /// The credentials follow after a TLS handshake.
    TlsRequest,
    Credentials {
        capabilities: Capabilities,
        database: Option<String>,
    },
}

impl Login {
    pub(crate) fn parse(mut payload: &[u8]) -> Option<Self> {
        let capabilities = Capabilities(take_u32(&mut payload)?);
        // The packet size limit, the character set and a filler.
        take(&mut payload, 4 + 1 + 23)?;
        if payload.is_empty() && capabilities.has(Capabilities::TLS) {
            return Some(Self::TlsRequest);
        }
        let database = database_after_credentials(payload, capabilities)
            .filter(|_| capabilities.has(Capabilities::CONNECT_WITH_DB));
        Some(Self::Credentials { capabilities, database })
    }
}

/// The database in the body of a `COM_CHANGE_USER`.
pub(super) fn database_of_new_user(body: &[u8]) -> Option<String> {
    database_after_credentials(body, Capabilities::default())
}

fn database_after_credentials(mut bytes: &[u8], capabilities: Capabilities) -> Option<String> {
    take_c_string(&mut bytes)?;
    if capabilities.has(Capabilities::LONG_AUTH_DATA) {
        take_string(&mut bytes)?;
    } else {
        let length = take_u8(&mut bytes)?;
        take(&mut bytes, usize::from(length))?;
    }
    take_c_string(&mut bytes).map(lossy_string)
}
