//! The directories behind `{state_dir}`. Each instance of a service has its own, which outlives its
//! processes as a pod's volume does, and is removed with the unit.

use std::path::PathBuf;

use crate::evidence::event::Process;
use crate::host::env::EnvError;
use crate::run::unit::context::UnitContext;

/// The parent of the unit's directories. It is among the run's temporary files, so that it is also
/// removed after a crash of the runner.
fn of_unit(context: &UnitContext) -> PathBuf {
    context.spawner.temp_folder().join(format!("{}-state", context.tag))
}

/// A migration, a probe or a reset command has no number, and counts as the first instance.
fn name_of(worker: &str, process: &Process) -> String {
    let suffix = process.worker.strip_prefix(worker).and_then(|rest| rest.strip_prefix('-'));
    let number: u32 = suffix.and_then(|suffix| suffix.parse().ok()).unwrap_or(1);
    format!("{worker}-{number}")
}

/// Creates the directory of a process unless it exists, and returns its path.
pub(super) fn create(context: &UnitContext, process: &Process) -> Result<String, EnvError> {
    let path = of_unit(context).join(name_of(context.worker_name(process), process));
    let shown = path.display().to_string();
    std::fs::create_dir_all(&path)
        .map_err(|error| EnvError::new(format!("cannot create {shown}"), error))?;
    Ok(shown)
}

pub(crate) fn remove_all(context: &UnitContext) {
    // Most units have none. A file that a killed process still adds is removed with the run.
    let _ = std::fs::remove_dir_all(of_unit(context));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_keeps_the_directory_and_another_instance_has_its_own() {
        for (instance, incarnation, expected) in [
            ("app", 1, "app-1"),
            ("app", 2, "app-1"),
            ("app-1", 1, "app-1"),
            ("app-migrate", 1, "app-1"),
            ("app-2", 3, "app-2"),
        ] {
            let process = Process { worker: instance.to_owned(), incarnation };
            assert_eq!(name_of("app", &process), expected);
        }
    }
}
