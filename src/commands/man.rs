//! `ackproof man`: one man page for all subcommands, generated from the command definition.

use std::io::{self, Write};

use clap::Command;
use clap_mangen::Man;

/// Writes the page as roff.
pub(crate) fn write(out: &mut dyn Write) -> io::Result<()> {
    let mut command = super::command::definition().disable_help_subcommand(true);
    command.build();
    let man = Man::new(command.clone());
    man.render_title(out)?;
    man.render_name_section(out)?;
    write_usage(&man, out)?;
    write_subcommands(&command, "ACKPROOF", out)?;
    out.flush()
}

fn write_usage(man: &Man, out: &mut dyn Write) -> io::Result<()> {
    man.render_synopsis_section(out)?;
    man.render_description_section(out)?;
    man.render_options_section(out)
}

/// Replaces the default SUBCOMMANDS section, which refers to a separate page for each.
fn write_subcommands(parent: &Command, prefix: &str, out: &mut dyn Write) -> io::Result<()> {
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        let title = format!("{prefix} {}", command.get_name().to_uppercase());
        let mut usage: Vec<u8> = Vec::new();
        write_usage(&Man::new(command.clone()), &mut usage)?;
        let subsections = String::from_utf8_lossy(&usage).replace("\n.SH ", "\n.SS ");
        write!(out, ".SH \"{title}\"\n{subsections}")?;
        write_subcommands(command, &title, out)?;
    }
    Ok(())
}
