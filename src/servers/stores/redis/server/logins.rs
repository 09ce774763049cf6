//! Finds the password with which a Compose project starts its server.

use std::sync::LazyLock;

use regex::Regex;

use crate::servers::stores::StoreServer;
use crate::servers::stores::redis::usage::Login;

/// In a configuration file, a shell command or a variable such as `REDIS_ARGS`.
static REQUIREPASS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?m)(?:^|--)requirepass[ =]+(?:"([^"]*)"|'([^']*)'|([^ \r\n]+))"#)
        .expect("a constant pattern")
});

pub(super) fn configured(server: &StoreServer) -> Vec<Login> {
    let flags = server.arguments.windows(2).filter(|pair| pair[0] == "--requirepass");
    let mut passwords = Vec::from_iter(flags.map(|pair| pair[1].as_str()));
    let texts =
        server.arguments.iter().chain(&server.config_files).chain(server.variables.values());
    for setting in texts.flat_map(|text| REQUIREPASS.captures_iter(text)) {
        let (_, [password]) = setting.extract();
        passwords.push(password);
    }
    for name in ["REDIS_PASSWORD", "VALKEY_PASSWORD"] {
        passwords.extend(server.variables.get(name).map(String::as_str));
    }
    let to_login = |password: &str| Login { user: None, password: Some(password.to_owned()) };
    passwords.into_iter().map(to_login).collect()
}
