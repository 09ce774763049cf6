//! Finds the worker or build tool that a process belongs to by its tag, an inherited environment
//! variable. A process that has cleared its environment, or overwritten it with a new title, is
//! identified by its process group.

use std::collections::BTreeMap;
use std::ffi::CStr;
use std::fs;
use std::time::{Duration, Instant};

use nix::unistd::{Pid, getpgid};
use parking_lot::Mutex;

/// The environment variable that holds the tag.
pub const TAG_VARIABLE: &str = "ACKPROOF_WORKER";
/// How long to wait for a process that is loading another program.
const EXEC_TIMEOUT: Duration = Duration::from_secs(1);

/// Positions in `/proc/PID/stat`, counted from the field after the program name.
const STATE: usize = 0;
const START_TIME: usize = 19;
const MEMORY_SIZE: usize = 20;
const CODE_START: usize = 23;

/// The process groups of workers, by id.
static GROUPS: Mutex<BTreeMap<u32, Group>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct Group {
    tag: String,
    leader_start_time: Option<String>,
}

/// Gives a tag to the members of a process group until this guard is dropped.
#[derive(Debug)]
pub(crate) struct TaggedGroup(u32);

impl TaggedGroup {
    pub(crate) fn new(leader: u32, tag: &str) -> Self {
        let leader_start_time = stat_field(leader, START_TIME);
        GROUPS.lock().insert(leader, Group { tag: tag.to_owned(), leader_start_time });
        Self(leader)
    }
}

impl Drop for TaggedGroup {
    fn drop(&mut self) {
        GROUPS.lock().remove(&self.0);
    }
}

/// The ids of the workers that this runner has started. Some may have exited.
pub(super) fn worker_pids() -> Vec<u32> {
    GROUPS.lock().keys().copied().collect()
}

/// The tag of a live process.
pub fn tag_of(pid: u32) -> Option<String> {
    #[cfg(feature = "servers")]
    if let Some(member) = super::container::processes::member(pid) {
        return Some(member.container.tag.clone());
    }
    tag_in_environment(pid).or_else(|| tag_of_group(pid))
}

pub(super) fn tag_of_group(pid: u32) -> Option<String> {
    let leader = getpgid(Some(Pid::from_raw(pid.cast_signed()))).ok()?.as_raw().cast_unsigned();
    let group = GROUPS.lock().get(&leader)?.clone();
    let start_time = stat_field(leader, START_TIME);
    let is_id_reused = start_time.is_some() && start_time != group.leader_start_time;
    let is_dead = matches!(stat_field(pid, STATE)?.as_str(), "Z" | "X");
    (!is_id_reused && !is_dead).then_some(group.tag)
}

fn tag_in_environment(pid: u32) -> Option<String> {
    let bytes = environment(pid)?;
    let mut rest = bytes.as_slice();
    // This is much quicker than a byte-wise split.
    while let Ok(entry) = CStr::from_bytes_until_nul(rest).map(CStr::to_bytes) {
        if let Some([b'=', tag @ ..]) = entry.strip_prefix(TAG_VARIABLE.as_bytes()) {
            return String::from_utf8(tag.to_vec()).ok();
        }
        rest = &rest[entry.len() + 1..];
    }
    None
}

/// During `execve`, the environment reads as empty or cut short.
fn environment(pid: u32) -> Option<Vec<u8>> {
    let read = || fs::read(format!("/proc/{pid}/environ")).ok();
    let bytes = read()?;
    if bytes.ends_with(&[0]) {
        return Some(bytes);
    }
    let deadline = Instant::now() + EXEC_TIMEOUT;
    while is_loading(pid) && Instant::now() < deadline {
        std::thread::yield_now();
    }
    read()
}

/// Whether the process has memory but no code yet. Linux sets `startcode` after the environment.
fn is_loading(pid: u32) -> bool {
    let is_zero = |field| stat_field(pid, field).is_some_and(|value| value == "0");
    !is_zero(MEMORY_SIZE) && is_zero(CODE_START)
}

fn stat_field(pid: u32, position: usize) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The program name is in parentheses, and may contain more of them.
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(position).map(str::to_owned)
}

/// The ids of all visible processes.
pub fn all_pids() -> Vec<u32> {
    numbered_entries("/proc")
}

/// The processes or threads that a folder of a procfs lists.
pub(super) fn numbered_entries(folder: impl AsRef<std::path::Path>) -> Vec<u32> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_process_without_the_variable_has_the_tag_of_its_group() {
        let sleep_in = |group| {
            let mut command = Command::new("/bin/sleep");
            command.arg("60").env_clear().process_group(group).spawn().expect("sleep")
        };
        let mut leader = sleep_in(0);
        let mut member = sleep_in(leader.id().cast_signed());
        let mut stranger = sleep_in(0);
        let group = TaggedGroup::new(leader.id(), "worker");
        leader.kill().and_then(|()| leader.wait()).expect("ended");
        let tags = [leader.id(), member.id(), stranger.id()].map(tag_of);
        drop(group);
        let afterwards = tag_of(member.id());
        member.kill().and_then(|()| member.wait()).expect("ended");
        stranger.kill().and_then(|()| stranger.wait()).expect("ended");
        assert_eq!(tags, [None, Some(String::from("worker")), None]);
        assert_eq!(afterwards, None);
    }

    /// `spawn` returns before the kernel has finished loading the program.
    #[test]
    fn a_process_has_its_tag_as_soon_as_it_is_spawned() {
        for round in 0..200 {
            let tag = format!("test-{}-spawned", std::process::id());
            let mut child =
                Command::new("sleep").arg("60").env(TAG_VARIABLE, &tag).spawn().expect("sleep");
            let child_tag = tag_of(child.id());
            child.kill().and_then(|()| child.wait()).expect("ended");
            assert_eq!(child_tag, Some(tag), "round {round}");
        }
    }
}
