//! The client side of SCRAM (RFC 5802). Like Kafka, it does not normalise the password.

use std::io::{Error, Result};
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use ring::{digest, hmac, pbkdf2};

/// Fewer iterations would weaken the proof, and more would stall the runner.
const ITERATIONS: RangeInclusive<u32> = 4096..=1_000_000;

type Hash = (hmac::Algorithm, pbkdf2::Algorithm);

pub(super) fn sha256() -> Hash {
    (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256)
}

pub(super) fn sha512() -> Hash {
    (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512)
}

/// The salted password, which is too slow to derive for each connection.
pub(super) type KeyCache = Mutex<Option<(Salt, hmac::Key)>>;

#[derive(PartialEq)]
pub(super) struct Salt {
    bytes: Vec<u8>,
    iterations: NonZeroU32,
}

pub(super) struct Scram {
    hash: Hash,
    nonce: String,
    first_bare: String,
}

impl Scram {
    pub(super) fn new(hash: Hash, username: &str, nonce: &str) -> Self {
        let username = username.replace('=', "=3D").replace(',', "=2C");
        Self { hash, nonce: nonce.to_owned(), first_bare: format!("n={username},r={nonce}") }
    }

    pub(super) fn first_message(&self) -> String {
        format!("n,,{}", self.first_bare)
    }

    /// Returns the client's final message, and the one that the server must send.
    pub(super) fn respond(
        &self,
        challenge: &str,
        password: &str,
        cache: &KeyCache,
    ) -> Result<(String, String)> {
        let invalid = || Error::other("the broker's SCRAM challenge is invalid");
        let (nonce, salt) = self.parse(challenge).ok_or_else(invalid)?;
        let salted_password = self.salted_password(password, salt, cache);
        let (algorithm, _) = self.hash;
        let auth_message = format!("{},{challenge},c=biws,r={nonce}", self.first_bare);
        let sign =
            |key: &[u8]| hmac::sign(&hmac::Key::new(algorithm, key), auth_message.as_bytes());
        let client_key = hmac::sign(&salted_password, b"Client Key");
        let stored_key = digest::digest(algorithm.digest_algorithm(), client_key.as_ref());
        let client_signature = sign(stored_key.as_ref());
        let proof: Vec<u8> =
            client_key.as_ref().iter().zip(client_signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let server_key = hmac::sign(&salted_password, b"Server Key");
        let server_signature = STANDARD.encode(sign(server_key.as_ref()));
        let client_final = format!("c=biws,r={nonce},p={}", STANDARD.encode(proof));
        Ok((client_final, format!("v={server_signature}")))
    }

    fn parse<'a>(&self, challenge: &'a str) -> Option<(&'a str, Salt)> {
        let mut fields = challenge.split(',');
        let nonce = fields.next()?.strip_prefix("r=")?;
        let bytes = STANDARD.decode(fields.next()?.strip_prefix("s=")?).ok()?;
        let iterations: NonZeroU32 = fields.next()?.strip_prefix("i=")?.parse().ok()?;
        let is_valid = nonce.starts_with(&self.nonce) && ITERATIONS.contains(&iterations.get());
        is_valid.then_some((nonce, Salt { bytes, iterations }))
    }

    fn salted_password(&self, password: &str, salt: Salt, cache: &KeyCache) -> hmac::Key {
        let mut cache = cache.lock();
        if let Some((_, key)) = cache.as_ref().filter(|(cached_salt, _)| *cached_salt == salt) {
            return key.clone();
        }
        let (algorithm, derivation) = self.hash;
        let mut bytes = vec![0; algorithm.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, salt.iterations, &salt.bytes, password.as_bytes(), &mut bytes);
        let key = hmac::Key::new(algorithm, &bytes);
        *cache = Some((salt, key.clone()));
        key
    }
}
