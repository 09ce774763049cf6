//! Keeps the previous run of an output directory until the new run has a result.
//! Each change of state is one rename, so `restore` can recover from a kill at any point.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::output_files;

/// Receives the output of a run that ended without a result.
pub(super) const FAILED_ATTEMPT: &str = "failed-attempt";
/// Holds some files of the previous run; the rest are in the output directory.
const MOVING: &str = ".ackproof-moving";
/// Holds the whole previous run; the output directory belongs to the new one.
const KEPT: &str = ".ackproof-previous";
const DISCARDED: &str = ".ackproof-discarded";

/// Whether a previous run is set aside, in whole or in part.
pub(super) fn is_pending(out: &Path) -> bool {
    [MOVING, KEPT].iter().any(|name| is_real_dir(&out.join(name)))
}

/// False for a symlink to a directory.
fn is_real_dir(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir())
}

/// Makes room for a new run.
pub(super) fn set_aside(out: &Path) -> io::Result<()> {
    let failed = out.join(FAILED_ATTEMPT);
    if is_real_dir(&failed) {
        output_files::remove(&failed, &output_files::all(&failed))?;
        let _ = fs::remove_dir(failed);
    }
    let files = output_files::all(out);
    if files.is_empty() {
        return Ok(());
    }
    output_files::relocate(out, &out.join(MOVING), &files)?;
    fs::rename(out.join(MOVING), out.join(KEPT))
}

/// Deletes the previous run, if it is still there.
pub(super) fn discard(out: &Path) -> io::Result<()> {
    if is_real_dir(&out.join(KEPT)) {
        fs::rename(out.join(KEPT), out.join(DISCARDED))?;
        fs::remove_dir_all(out.join(DISCARDED))?;
    }
    Ok(())
}

/// Puts the previous run back unless it was discarded. Returns the directory of the new run.
pub(super) fn restore(out: &Path) -> io::Result<PathBuf> {
    let mut new_run = out.to_owned();
    let moving = out.join(MOVING);
    if is_real_dir(&out.join(DISCARDED)) {
        fs::remove_dir_all(out.join(DISCARDED))?;
    }
    if is_real_dir(&out.join(KEPT)) {
        new_run.push(FAILED_ATTEMPT);
        output_files::relocate(out, &new_run, &output_files::all(out))?;
        fs::rename(out.join(KEPT), &moving)?;
    }
    if is_real_dir(&moving) {
        output_files::relocate(&moving, out, &files_below(&moving, Path::new(""))?)?;
        fs::remove_dir_all(moving)?;
    }
    Ok(new_run)
}

fn files_below(dir: &Path, subdir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir.join(subdir))? {
        let path = subdir.join(entry?.file_name());
        if is_real_dir(&dir.join(&path)) {
            files.extend(files_below(dir, &path)?);
        } else {
            files.push(path);
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::collections::BTreeSet;

    use super::*;

    fn saved_run() -> (tempfile::TempDir, PathBuf) {
        let runs = tempfile::tempdir().unwrap();
        let mut tar = std::process::Command::new("tar");
        tar.args(["-xzf", "fixtures/testdata/saved-runs/4119861.tar.gz", "-C"]).arg(runs.path());
        assert!(tar.status().unwrap().success());
        let out = runs.path().join("pass");
        (runs, out)
    }

    fn files(dir: &Path) -> BTreeSet<PathBuf> {
        files_below(dir, Path::new("")).unwrap().into_iter().collect()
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
        assert_eq!(restore(&out).unwrap(), out);
        assert_eq!(files(&out), BTreeSet::from(foreign.map(PathBuf::from)));
    }

    #[test]
    fn an_interrupted_move_is_undone() {
        let (_runs, out) = saved_run();
        let before = files(&out);
        let all = output_files::all(&out);
        for moved in [1, all.len() / 2, all.len()] {
            output_files::relocate(&out, &out.join(MOVING), &all[..moved]).unwrap();
            restore(&out).unwrap();
            assert_eq!(files(&out), before);
        }
    }
}
