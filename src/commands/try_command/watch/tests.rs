//! Which changes of a project start another round.

use std::fs;

use tempfile::TempDir;

use super::*;

struct Project {
    dir: TempDir,
    watcher: Watcher,
}

impl Project {
    fn with_files(names: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = Watcher::default();
        watcher.paths.add(dir.path());
        watcher.paths.exclude(&dir.path().join("ackproof-try"));
        let project = Self { dir, watcher };
        project.write(names);
        project
    }

    /// Each file grows, because two writes can get the same time.
    fn write(&self, names: &[&str]) {
        for path in names.iter().map(|name| self.dir.path().join(name)) {
            fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
            fs::write(&path, fs::read_to_string(&path).unwrap_or_default() + "x").expect("a file");
        }
    }

    fn round_that_writes(&mut self, names: &[&str]) -> RoundChanges {
        self.watcher.start_round();
        self.write(names);
        self.watcher.end_round()
    }
}

fn names(paths: &BTreeSet<PathBuf>) -> Vec<&str> {
    paths.iter().filter_map(|path| path.file_name()?.to_str()).collect()
}

#[test]
fn an_edit_during_a_round_counts_and_the_output_of_the_service_does_not() {
    let files = ["service.py", "state.db", "ackproof-try/try.yaml", "dump.sql"];
    let changes = Project::with_files(&files[..3]).round_that_writes(&files);
    assert_eq!(names(&changes.edits), ["service.py"]);
    assert_eq!(names(&changes.output), ["dump.sql", "state.db"]);
}

#[tokio::test]
async fn generated_code_stops_counting_but_a_file_that_the_user_edits_does_not() {
    let files = ["orders_pb2.py", "service.py"];
    let mut project = Project::with_files(&files);
    let first = project.round_that_writes(&files[..1]);
    project.write(&files);
    assert_eq!(names(&project.watcher.wait_for_edits(first).await), files);
    for _ in 0..2 {
        assert_eq!(names(&project.round_that_writes(&files).edits), ["service.py"]);
    }
}

#[tokio::test]
async fn an_ignored_file_counts_only_if_an_option_names_it() {
    let files = ["build/app.jar", "build/App.class", "app.log", ".git/index", "rates.json"];
    let mut project = Project::with_files(&files);
    fs::write(project.dir.path().join(".gitignore"), "build/").expect("a file");
    project.watcher.paths.add(&project.dir.path().join(files[0]));
    let round = project.round_that_writes(&[]);
    project.write(&files);
    assert_eq!(names(&project.watcher.wait_for_edits(round).await), ["app.jar", "rates.json"]);
}
