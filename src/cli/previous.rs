//! Keeps the previous run of an output directory until the new run has a result.
//! Each change of state is one rename, so `restore` can recover from a kill at any point.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::owned;

/// Receives the output of a run that ended without a result.
pub(super) const FAILED: &str = "failed-attempt";
/// Holds some files of the previous run; the rest are in the output directory.
const MOVING: &str = ".ackproof-moving";
/// Holds the whole previous run; the output directory belongs to the new one.
const KEPT: &str = ".ackproof-previous";
const DISCARDED: &str = ".ackproof-discarded";

pub(super) fn is_pending(out: &Path) -> bool {
    [MOVING, KEPT].iter().any(|name| is_folder(&out.join(name)))
}

fn is_folder(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
}

/// Makes room for a new run.
pub(super) fn set_aside(out: &Path) -> io::Result<()> {
    let failed = out.join(FAILED);
    if is_folder(&failed) {
        owned::remove(&failed, &owned::all(&failed))?;
        let _ = fs::remove_dir(failed);
    }
    let files = owned::all(out);
    if files.is_empty() {
        return Ok(());
    }
    owned::relocate(out, &out.join(MOVING), &files)?;
    fs::rename(out.join(MOVING), out.join(KEPT))
}

/// Deletes the previous run, if it is still there.
pub(super) fn discard(out: &Path) -> io::Result<()> {
    if is_folder(&out.join(KEPT)) {
        fs::rename(out.join(KEPT), out.join(DISCARDED))?;
        fs::remove_dir_all(out.join(DISCARDED))?;
    }
    Ok(())
}

/// Puts the previous run back unless it was discarded. Returns the directory of the new run.
pub(super) fn restore(out: &Path) -> io::Result<PathBuf> {
    let (mut new, moving) = (out.to_owned(), out.join(MOVING));
    if is_folder(&out.join(DISCARDED)) {
        fs::remove_dir_all(out.join(DISCARDED))?;
    }
    if is_folder(&out.join(KEPT)) {
        new.push(FAILED);
        owned::relocate(out, &new, &owned::all(out))?;
        fs::rename(out.join(KEPT), &moving)?;
    }
    if is_folder(&moving) {
        owned::relocate(&moving, out, &files_below(&moving, Path::new(""))?)?;
        fs::remove_dir_all(moving)?;
    }
    Ok(new)
}

fn files_below(dir: &Path, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir.join(folder))? {
        let path = folder.join(entry?.file_name());
        if is_folder(&dir.join(&path)) {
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

    fn released() -> (tempfile::TempDir, PathBuf) {
        let runs = tempfile::tempdir().unwrap();
        let mut tar = std::process::Command::new("tar");
        tar.args(["-xzf", "fixtures/saved-runs-4119861.tar.gz", "-C"]).arg(runs.path());
        assert!(tar.status().unwrap().success());
        let out = runs.path().join("pass");
        (runs, out)
    }

    fn files(dir: &Path) -> BTreeSet<PathBuf> {
        files_below(dir, Path::new("")).unwrap().into_iter().collect()
    }

    #[test]
    fn a_new_result_removes_all_earlier_output_and_nothing_else() {
        let (_runs, out) = released();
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
        let (_runs, out) = released();
        let (before, all) = (files(&out), owned::all(&out));
        for moved in [1, all.len() / 2, all.len()] {
            owned::relocate(&out, &out.join(MOVING), &all[..moved]).unwrap();
            restore(&out).unwrap();
            assert_eq!(files(&out), before);
        }
    }
}
