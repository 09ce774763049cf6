//! Reads and replaces the user and the database in a `StartupMessage`.

/// PostgreSQL refuses a longer message during start-up.
pub(crate) const MAX_STARTUP_BYTES: usize = 10_004;
/// The length and the protocol version.
const HEADER_BYTES: usize = 8;
const MAJOR_VERSION: [u8; 2] = [0, 3];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Login {
    pub user: String,
    pub database: String,
}

pub(crate) struct StartupMessage<'a> {
    version: &'a [u8],
    parameters: Vec<(&'a [u8], &'a [u8])>,
}

impl<'a> StartupMessage<'a> {
    /// `None` for a request to encrypt or cancel, and for a malformed message.
    pub(crate) fn parse(frame: &'a [u8]) -> Option<Self> {
        let version = frame.get(4..HEADER_BYTES)?;
        if !version.starts_with(&MAJOR_VERSION) {
            return None;
        }
        let mut strings = frame[HEADER_BYTES..].strip_suffix(&[0, 0])?.split(|byte| *byte == 0);
        let mut parameters = Vec::new();
        while let Some(name) = strings.next() {
            parameters.push((name, strings.next()?));
        }
        Some(Self { version, parameters })
    }

    /// `None` without a user. The database defaults to the user's name.
    pub(crate) fn login(&self) -> Option<Login> {
        let user = self.value_of(b"user")?;
        let database = self.value_of(b"database").unwrap_or_else(|| user.clone());
        Some(Login { user, database })
    }

    /// Encodes the message with another login.
    pub(crate) fn with_login(&self, login: &Login) -> Vec<u8> {
        let replaced: [(&[u8], &[u8]); 2] =
            [(b"user", login.user.as_bytes()), (b"database", login.database.as_bytes())];
        let mut parameters = self.parameters.clone();
        parameters.retain(|(name, _)| replaced.iter().all(|(other, _)| other != name));
        let mut body = self.version.to_vec();
        for (name, value) in replaced.into_iter().chain(parameters) {
            body.extend([name, b"\0", value, b"\0"].concat());
        }
        body.push(0);
        let length = body.len() as u32 + 4;
        [length.to_be_bytes().as_slice(), body.as_slice()].concat()
    }

    /// The server takes the last value of a repeated parameter.
    fn value_of(&self, wanted: &[u8]) -> Option<String> {
        let (_, value) = self.parameters.iter().rfind(|(name, _)| *name == wanted)?;
        (!value.is_empty()).then(|| String::from_utf8_lossy(value).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::TestRunner;

    use super::*;

    fn frame(parameters: &str) -> Vec<u8> {
        let length = (HEADER_BYTES + parameters.len()) as u32;
        [length.to_be_bytes().as_slice(), &[0, 3, 0, 2], parameters.as_bytes()].concat()
    }

    fn login(user: &str, database: &str) -> Login {
        Login { user: user.to_owned(), database: database.to_owned() }
    }

    #[test]
    fn the_login_is_read_as_the_server_reads_it() {
        for (parameters, expected) in [
            ("user\0app\0database\0a b\0\0", Some(login("app", "a b"))),
            ("user\0app\0database\0\0\0", Some(login("app", "app"))),
            ("user\0a\0user\0b\0\0", Some(login("b", "b"))),
            ("database\0shop\0\0", None),
            ("user\0app", None),
        ] {
            let frame = frame(parameters);
            let actual = StartupMessage::parse(&frame).and_then(|message| message.login());
            assert_eq!(actual, expected, "{parameters:?}");
        }
    }

    #[test]
    fn the_version_and_other_parameters_stay() {
        let original = frame("replication\0database\0user\0app\0\0");
        let message = StartupMessage::parse(&original).expect("a message");
        let expected = frame("user\0u\0database\0d\0replication\0database\0\0");
        assert_eq!(message.with_login(&login("u", "d")), expected);
    }

    #[test]
    fn any_message_that_parses_takes_the_new_login() {
        let result = TestRunner::deterministic().run(&"(user|database|é|\0|\0\0){0,12}", |text| {
            let original = frame(&text);
            if let Some(message) = StartupMessage::parse(&original) {
                let changed = message.with_login(&login("u", "d"));
                let actual = StartupMessage::parse(&changed).and_then(|message| message.login());
                assert_eq!(actual, Some(login("u", "d")));
            }
            Ok(())
        });
        result.expect("no counterexample");
    }
}
