//! The mark of a worker: a variable in its environment that all of its children inherit.
//! A process id comes in; the mark that the process carries comes out.
//! It must never take a process for marked that is gone, or that cleared its environment.

use std::fs;
use std::time::{Duration, Instant};

/// Name of the variable.
pub const MARK: &str = "ACKPROOF_WORKER";
/// How long to wait for a process that is loading another program.
const EXEC_LIMIT: Duration = Duration::from_secs(1);

/// The mark that a living process carries.
pub fn mark_of(pid: u32) -> Option<String> {
    environment(pid)?.split(|byte| *byte == 0).find_map(|entry| {
        std::str::from_utf8(entry).ok()?.strip_prefix(MARK)?.strip_prefix('=').map(str::to_owned)
    })
}

/// During `execve`, the environment reads as empty or cut short.
fn environment(pid: u32) -> Option<Vec<u8>> {
    let read = || fs::read(format!("/proc/{pid}/environ")).ok();
    let bytes = read()?;
    if bytes.ends_with(&[0]) {
        return Some(bytes);
    }
    let deadline = Instant::now() + EXEC_LIMIT;
    while is_loading(pid) && Instant::now() < deadline {
        std::thread::yield_now();
    }
    read()
}

/// Whether the process has memory but no code yet. Linux sets `startcode` after the environment.
fn is_loading(pid: u32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let mut fields = stat.rsplit_once(") ").unwrap_or_default().1.split(' ');
    let (vsize, startcode) = (fields.nth(20), fields.nth(2));
    vsize != Some("0") && startcode == Some("0")
}

/// Ids of all processes.
pub fn processes() -> Vec<u32> {
    let Ok(entries) = fs::read_dir("/proc") else { return Vec::new() };
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// `spawn` returns before the kernel has finished loading the program.
    #[test]
    fn a_process_has_its_mark_as_soon_as_it_is_spawned() {
        for round in 0..200 {
            let mark = format!("test-{}-spawned", std::process::id());
            let mut child =
                Command::new("sleep").arg("60").env(MARK, &mark).spawn().expect("sleep");
            let found = mark_of(child.id());
            child.kill().and_then(|()| child.wait()).expect("ended");
            assert_eq!(found, Some(mark), "round {round}");
        }
    }
}
