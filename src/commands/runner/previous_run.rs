//! Keeps the previous run of an output directory in a subdirectory, until a later run has a result.
//! Each change of state is one rename, so the next run can recover from a kill at any point.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::output_files;
use crate::reports::{JSON_FILE, JUNIT_FILE};

/// Holds the whole previous run. While it exists, the output directory's own run has no result.
pub(crate) const KEPT: &str = "previous-run";
/// Holds some files of the previous run; the rest are in the output directory.
const MOVING: &str = ".ackproof-moving";
const DISCARDED: &str = ".ackproof-discarded";

/// The directory of the previous run, if the last run in `out` has no result.
pub(crate) fn find(out: &Path) -> Option<PathBuf> {
    let kept = out.join(KEPT);
    (is_real_dir(&kept) && is_worth_keeping(&kept)).then_some(kept)
}

/// Whether a previous run is set aside, in whole or in part.
pub(super) fn exists(out: &Path) -> bool {
    find(out).is_some() || is_real_dir(&out.join(MOVING))
}

fn is_worth_keeping(dir: &Path) -> bool {
    output_files::has_run(dir) || output_files::is_ackproof_output(dir, JSON_FILE)
}

/// False for a symlink to a directory.
fn is_real_dir(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir())
}

/// Makes room for a new run. The caller has the lock.
pub(crate) fn set_aside(out: &Path) -> io::Result<()> {
    // CI systems often collect this file from every subdirectory, and `judge` can write it again.
    if output_files::is_ackproof_output(out, JUNIT_FILE) {
        fs::remove_file(out.join(JUNIT_FILE))?;
    }
    let files = output_files::all(out);
    let (moving, kept) = (out.join(MOVING), out.join(KEPT));
    if find(out).is_some() || !(is_worth_keeping(out) || is_real_dir(&moving)) {
        return output_files::remove(out, &files);
    }
    if let Some(foreign) = [&kept, &moving].into_iter().find(|path| path.is_symlink()) {
        return Err(output_files::foreign_file_error(foreign));
    }
    if kept.exists() {
        return Err(output_files::foreign_file_error(&kept));
    }
    output_files::relocate(out, &moving, &files)?;
    fs::rename(moving, kept)
}

/// Deletes the previous run, if it is still there. Other files in its directory stay.
pub(super) fn discard(out: &Path) -> io::Result<()> {
    let Some(kept) = find(out) else { return Ok(()) };
    let discarded = out.join(DISCARDED);
    // A kill has left it behind.
    if is_real_dir(&discarded) {
        fs::remove_dir_all(&discarded)?;
    }
    fs::rename(&kept, &discarded)?;
    output_files::remove(&discarded, &output_files::all(&discarded))?;
    fs::remove_dir(&discarded).or_else(|_| fs::rename(&discarded, &kept))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::run::testdata;

    fn saved_run() -> (tempfile::TempDir, PathBuf) {
        let runs = testdata::unpack("fixtures/testdata/saved-runs/4119861.tar.gz");
        let out = runs.path().join("pass");
        fs::remove_file(out.join("conformance.yaml")).unwrap();
        (runs, out)
    }

    fn files(dir: &Path) -> BTreeSet<PathBuf> {
        let mut found = BTreeSet::new();
        for entry in fs::read_dir(dir).unwrap() {
            let name = PathBuf::from(entry.unwrap().file_name());
            if dir.join(&name).is_dir() {
                found.extend(files(&dir.join(&name)).iter().map(|file| name.join(file)));
            } else {
                found.insert(name);
            }
        }
        found
    }

    #[test]
    fn a_new_result_removes_all_earlier_output_and_nothing_else() {
        let (_runs, out) = saved_run();
        let foreign = [
            ".ackproof.lock",
            "notes.txt",
            "histories/copy.ndjson",
            "logs/kafka-notes.log",
            "logs/baseline@kafka-4.3.1+rdkafka/notes.txt",
        ];
        for name in foreign {
            fs::write(out.join(name), "mine").unwrap();
        }
        set_aside(&out).unwrap();
        discard(&out).unwrap();
        assert_eq!(files(&out), BTreeSet::from(foreign.map(PathBuf::from)));
    }

    #[test]
    fn an_interrupted_move_is_completed() {
        for percent_moved in [1, 50, 100] {
            let (_runs, out) = saved_run();
            fs::remove_file(out.join(JUNIT_FILE)).unwrap();
            let all = output_files::all(&out);
            let moved = (all.len() * percent_moved).div_ceil(100);
            output_files::relocate(&out, &out.join(MOVING), &all[..moved]).unwrap();
            set_aside(&out).unwrap();
            assert_eq!(files(&find(&out).unwrap()), BTreeSet::from_iter(all));
        }
    }

    #[test]
    fn a_foreign_file_in_the_kept_run_stays() {
        let (_runs, out) = saved_run();
        set_aside(&out).unwrap();
        fs::write(out.join(KEPT).join("notes.txt"), "mine").unwrap();
        discard(&out).unwrap();
        assert_eq!(files(&out.join(KEPT)), BTreeSet::from([PathBuf::from("notes.txt")]));
        assert_eq!(find(&out), None);
    }
}
