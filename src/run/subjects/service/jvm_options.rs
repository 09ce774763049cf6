//! Gives a service the start-up options for a JVM, and tells the user if a JVM has taken them.

use crate::env::round::PerRound;
use crate::process::jvm;
use crate::process::spawner::ProcessSpec;
use crate::reports::progress::ProgressEvent;
use crate::run::context::UnitContext;
use crate::suite::program::ProgramSpec;

const NOTE: &str = "the service runs on a JVM, which starts faster here with \
    -XX:TieredStopAtLevel=1; to turn that off, pass --unset-env JAVA_TOOL_OPTIONS (in a suite: \
    unset_env)";

pub(super) fn add(program: &ProgramSpec, command: &mut ProcessSpec) {
    if program.takes_jvm_options() {
        let of_runner = std::env::var(ProgramSpec::JVM_VARIABLE).ok();
        let inherited = of_runner.filter(|_| command.image.is_none());
        jvm::add_options(&mut command.env, inherited);
    }
}

pub(super) fn note_once(context: &UnitContext) {
    static IS_NOTED: PerRound<bool> = PerRound::new(false);
    let has_jvm = context.started_processes().iter().any(|worker| worker.has_taken_jvm_options());
    if has_jvm && !std::mem::replace(&mut *IS_NOTED.lock(), true) {
        let _ = context.notices.send(ProgressEvent::Note { text: String::from(NOTE) });
    }
}
