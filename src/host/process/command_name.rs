//! Tells apart the commands that one start script runs, such as a migration and the service.

use std::fs;

use tokio::net::TcpStream;

use super::container::processes::folder_of;
use super::{sockets, tree};

/// Names the command with this tag that has opened an accepted connection.
pub(crate) fn of_peer(accepted: &TcpStream, tag: &str) -> Option<String> {
    let pid = match tree::members(tag).as_slice() {
        [only] => *only,
        several => sockets::peer_among(accepted, several)?,
    };
    let command_line = fs::read(folder_of(pid).join("cmdline")).ok()?;
    Some(stable_words(&String::from_utf8_lossy(&command_line)))
}

/// Ports, logins and generated names differ at each start, and have digits.
pub(crate) fn stable_words(command_line: &str) -> String {
    let words = command_line.split(|c: char| !c.is_alphanumeric());
    let is_stable = |word: &&str| !word.is_empty() && !word.contains(char::is_numeric);
    Vec::from_iter(words.filter(is_stable)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_keeps_its_name_with_another_port_and_topic() {
        let serve = stable_words("app\0serve\0--port=4001\0u3fa.orders\0");
        assert_eq!(serve, stable_words("app\0serve\0--port=4002\0ub71.orders\0"));
        assert_ne!(serve, stable_words("app\0migrate\0--port=4001\0u3fa.orders\0"));
    }
}
