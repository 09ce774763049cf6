//! Makes MariaDB's proof of its certificate hold for the proxy's. From 11.4, a client trusts a
//! self-signed certificate if the login's OK packet has a hash of it, the nonce and the password.

use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};

pub(super) struct CertificateProof<'a> {
    pub nonce: &'a [u8],
    /// The passwords that the client may have used.
    pub passwords: &'a [&'a str],
    /// Both are in DER.
    pub server_certificate: &'a [u8],
    pub proxy_certificate: &'a [u8],
}

impl CertificateProof<'_> {
    /// Leaves a packet as it is unless it has the server's proof for one of the passwords.
    pub(crate) fn replace_in(&self, packet: &mut [u8]) {
        for password in self.passwords {
            let original = self.proof(password, self.server_certificate);
            if let Some(start) = memchr::memmem::find(packet, original.as_bytes()) {
                let replacement = self.proof(password, self.proxy_certificate);
                packet[start..start + replacement.len()].copy_from_slice(replacement.as_bytes());
            }
        }
    }

    /// For an account with `mysql_native_password`, the default.
    fn proof(&self, password: &str, certificate: &[u8]) -> String {
        let hashed_once = digest(&SHA1_FOR_LEGACY_USE_ONLY, password.as_bytes());
        let stored_password = digest(&SHA1_FOR_LEGACY_USE_ONLY, hashed_once.as_ref());
        let mut hash = Context::new(&SHA256);
        hash.update(stored_password.as_ref());
        hash.update(self.nonce);
        hash.update(digest(&SHA256, certificate).as_ref());
        hex::encode_upper(hash.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OF_SERVER: &str = "F2D4D0EEC27038CF2A0400BE1CC6D742B124632D5E829D55AB4DB6354C372777";
    const OF_PROXY: &str = "15C8F4FB0505AA364383E33AF6C9A3C223EE6A85FB03E6A52A7165C8073CE45D";

    fn ok_packet(proof: &str) -> Vec<u8> {
        [[0_u8, 0, 0, 2, 0, 0, 0, 65, 1].as_slice(), proof.as_bytes()].concat()
    }

    #[test]
    fn only_the_proof_for_a_known_password_is_replaced() {
        for (passwords, expected) in [(["other", "shop"], OF_PROXY), (["other", "x"], OF_SERVER)] {
            let proof = CertificateProof {
                nonce: b"01234567890123456789",
                passwords: &passwords,
                server_certificate: b"server",
                proxy_certificate: b"proxy",
            };
            let mut packet = ok_packet(OF_SERVER);
            proof.replace_in(&mut packet);
            assert_eq!(packet, ok_packet(expected));
        }
    }
}
