//! `ackproof completions`: a shell completion script, generated from the command definition.

use clap_complete::Shell;

pub(crate) fn completions(shell: Shell) -> String {
    let mut definition = super::command::definition();
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut definition, "ackproof", &mut script);
    String::from_utf8_lossy(&script).into_owned()
}
