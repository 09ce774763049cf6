//! What ordinary programs need beside a suite: themselves, and the file that makes their tables.
//! Descriptions of programs come in; the first thing that is not there comes out.
//! It must never start a program to find out.

use std::collections::BTreeMap;
use std::path::Path;

use crate::env::ledger::script;
use crate::plan::Plan;
use crate::suite::program::ProgramSpec;

/// Looks for the programs of a plan before anything is started for them.
///
/// # Errors
/// What is not there, and who names it.
pub fn refuse_missing(plan: &Plan) -> Result<(), String> {
    let workers = plan.units.iter().flat_map(|unit| &unit.workers);
    let mut there: Vec<&ProgramSpec> = Vec::new();
    for (name, program) in workers.filter_map(|(name, w)| Some((name, w.program.as_ref()?))) {
        // Most units have the same one.
        if there.contains(&program) {
            continue;
        }
        check(program, &program.effects).map_err(|why| format!("worker `{name}`: {why}"))?;
        there.push(program);
    }
    Ok(())
}

pub(super) fn check(
    program: &ProgramSpec,
    effects: &BTreeMap<String, String>,
) -> Result<(), String> {
    let none = BTreeMap::new();
    // A migration can create tables that the schema file does not name.
    look_for(&[], &program.schema, if program.migrate.is_empty() { effects } else { &none })?;
    let commands = [&program.command, &program.migrate].into_iter();
    commands.filter(|_| program.image.is_none()).try_for_each(|own| look_for(own, "", &none))
}

/// Looks for one program as it would be started from here.
///
/// # Errors
/// What is not there.
pub fn look_for(
    command: &[String],
    schema: &str,
    effects: &BTreeMap<String, String>,
) -> Result<(), String> {
    if let Some(program) = command.first().filter(|program| !is_there(program)) {
        return Err(format!(
            "program `{program}` not found: check PATH, or give its path relative to the current \
             directory"
        ));
    }
    if schema.is_empty() {
        return Ok(());
    }
    let statements = script::read(schema)?.into_iter().flat_map(|own| own.statements);
    let script: String = statements.map(|own| own.sql.to_lowercase()).collect();
    let is_named = |name: &str| {
        let own = name.rsplit('.').next().unwrap_or(name).trim_matches('"');
        script.contains(&own.to_lowercase())
    };
    let mut names = effects.iter().flat_map(|(table, column)| [table, column]);
    match names.find(|name| !is_named(name)) {
        Some(name) => Err(format!(
            "schema file `{schema}` does not define `{name}`: check the effects table and column"
        )),
        None => Ok(()),
    }
}

/// What a shell would start; what a run fills in is not known yet.
fn is_there(program: &str) -> bool {
    if program.contains('{') {
        return true;
    }
    if program.contains('/') {
        return Path::new(program).is_file();
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&folders).any(|folder| folder.join(program).is_file())
}
