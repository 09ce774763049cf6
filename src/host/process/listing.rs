//! Lists the processes that have a tag. Reading the environment of every process on the machine is
//! costly, and is needed for each signal, so those that stay without the variable are remembered.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::DirEntryExt;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::tag::{tag_in_limit, tag_of};

/// A worker gets the variable when it loads its program, just after it was forked. Its descendants
/// have it from their start.
const UNTAGGED_AFTER: Duration = Duration::from_secs(3);

/// A pid with the inode of its folder in `/proc`, which is new if the pid is reused.
type Identity = (u32, u64);

#[derive(Clone, Copy)]
enum Untagged {
    Since(Instant),
    ForGood,
}

static UNTAGGED: Mutex<BTreeMap<Identity, Untagged>> = Mutex::new(BTreeMap::new());

/// The pid and the tag of each, by ascending pid.
pub(super) fn tagged_processes() -> Vec<(u32, String)> {
    let processes = identities();
    let mut tagged = Vec::new();
    for identity @ (pid, _) in processes.iter().copied() {
        let earlier = UNTAGGED.lock().get(&identity).copied();
        let now = Instant::now();
        let (tag, state) = match earlier {
            Some(Untagged::ForGood) => (tag_in_limit(pid), None),
            Some(Untagged::Since(first)) => {
                (tag_of(pid), (now > first + UNTAGGED_AFTER).then_some(Untagged::ForGood))
            }
            None => (tag_of(pid), Some(Untagged::Since(now))),
        };
        match (tag, state) {
            (Some(tag), _) => {
                UNTAGGED.lock().remove(&identity);
                tagged.push((pid, tag));
            }
            (None, Some(state)) => {
                UNTAGGED.lock().insert(identity, state);
            }
            (None, None) => {}
        }
    }
    if UNTAGGED.lock().len() > 2 * processes.len() {
        UNTAGGED.lock().retain(|identity, _| processes.binary_search(identity).is_ok());
    }
    tagged
}

fn identities() -> Vec<Identity> {
    let Ok(entries) = fs::read_dir("/proc") else { return Vec::new() };
    let identify =
        |entry: fs::DirEntry| Some((entry.file_name().to_str()?.parse().ok()?, entry.ino()));
    entries.flatten().filter_map(identify).collect()
}
