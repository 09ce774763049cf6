//! Extracts a Spring Boot jar into the cache, and gives any jar a class data sharing (CDS) archive.
//!
//! A service ends with SIGKILL, so it cannot write the archive at its exit. It lists its classes
//! as it loads them instead, and another JVM writes the archive from that list.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::process::Command;

use super::FastStartError;
use super::cache::CacheEntry;
use super::jar_command::{JarCommand, OPTION_VARIABLES};
use crate::evidence::hashing::{sha256_of, sha256_of_file};
use crate::host::process::tool;

/// Other launchers can add to the class path, which the extracted jar would not do.
const SPRING_BOOT_LAUNCHER: &str = "org/springframework/boot/loader/launch/JarLauncher";
const EXTRACTED: &str = "extracted";
const CLASS_LIST: &str = "classes.lst";
const ARCHIVE: &str = "classes.jsa";

#[derive(Debug)]
pub(crate) struct PreparedJar {
    command: JarCommand,
    entry: CacheEntry,
    /// The extracted jar, or else the user's own.
    jar: PathBuf,
    has_archive: AtomicBool,
}

/// A `writer` is a unit's or process's tag, which no concurrent run has.
impl PreparedJar {
    pub(crate) async fn open(
        command: JarCommand,
        cache: PathBuf,
        writer: &str,
    ) -> Result<Self, FastStartError> {
        let mut version_query = java(&command);
        version_query.arg("-Xinternalversion");
        let version = tool::output(tool_tag(), version_query).await;
        let version = version.map_err(FastStartError::at(Path::new(&command.java)))?.stdout;
        let jar = command.jar.clone();
        let settings = format!("{jar:?} {version:?} {:?}", command.archive_options);
        let entry = tokio::task::spawn_blocking(move || {
            let content = sha256_of_file(&jar).map_err(FastStartError::at(&jar))?;
            let key = sha256_of(format!("{content} {settings}").as_bytes());
            CacheEntry::open(&cache, &key).map_err(FastStartError::at(&cache))
        });
        let entry = entry.await??;
        let jar = command.jar.clone();
        let mut prepared = Self { command, entry, jar, has_archive: AtomicBool::new(false) };
        if prepared.is_spring_boot(writer).await? {
            prepared.jar = prepared.extract(writer).await?;
        }
        Ok(prepared)
    }

    /// Loads the main class without running it. That also shows whether the JVM can list classes.
    async fn is_spring_boot(&self, writer: &str) -> Result<bool, FastStartError> {
        let list = self.draft(CLASS_LIST, writer);
        let mut dry_run = java(&self.command);
        dry_run.arg(list_option(&list)).args(["--dry-run", "-jar"]).arg(&self.jar);
        let outcome = run("cannot load the jar, which needs Java 11 or newer", dry_run).await;
        let classes = fs::read_to_string(&list);
        let _ = fs::remove_file(&list);
        outcome?;
        let classes = classes.map_err(|_| FastStartError::NoClassList)?;
        Ok(classes.split_whitespace().any(|class| class == SPRING_BOOT_LAUNCHER))
    }

    async fn extract(&self, writer: &str) -> Result<PathBuf, FastStartError> {
        let folder = self.entry.folder.join(EXTRACTED);
        let name = self.jar.file_name().unwrap_or_default();
        let jar = folder.join(name);
        if !jar.exists() {
            let draft = self.draft(EXTRACTED, writer);
            let mut extraction = java(&self.command);
            extraction.args(["-Djarmode=tools", "-jar"]).arg(&self.jar).arg("extract");
            extraction.arg("--application-filename").arg(name).arg("--destination").arg(&draft);
            let outcome =
                run("cannot extract the jar, which needs Spring Boot 3.3 or newer", extraction);
            // Another build must not be stored under the hash of this one.
            let outcome = outcome.await.and_then(|()| self.command.require_unchanged_jar());
            // The rename fails if another run was faster.
            if outcome.is_err() || fs::rename(&draft, &folder).is_err() {
                let _ = fs::remove_dir_all(&draft);
            }
            outcome?;
        }
        jar.metadata().map_err(FastStartError::at(&jar))?;
        Ok(jar)
    }

    pub(crate) fn has_archive(&self) -> bool {
        self.has_archive.load(Ordering::SeqCst)
    }

    /// Adopts the cache's archive, or writes one if the classes are known by now.
    pub(crate) async fn provide_archive(&self, writer: &str) -> Result<(), FastStartError> {
        let list = self.entry.folder.join(CLASS_LIST);
        if self.has_archive() || !list.exists() {
            return Ok(());
        }
        let archive = self.entry.folder.join(ARCHIVE);
        // The JVM also rejects it if a jar has only a new time, as in a restored cache.
        if !archive.exists() || self.verify(&archive).await.is_err() {
            let draft = self.draft(ARCHIVE, writer);
            if let Err(error) = self.write_archive(&list, &draft).await {
                let _ = fs::remove_file(&draft);
                // The list may be the cause, so the next run learns it again.
                let _ = fs::remove_file(&list);
                return Err(error);
            }
            fs::rename(&draft, &archive).map_err(FastStartError::at(&archive))?;
        }
        self.has_archive.store(true, Ordering::SeqCst);
        Ok(())
    }

    async fn write_archive(&self, list: &Path, archive: &Path) -> Result<(), FastStartError> {
        let mut dump = java(&self.command);
        dump.arg(format!("-XX:SharedClassListFile={}", list.display()));
        dump.args(["-Xshare:dump", &archive_option(archive), "-cp"]).arg(&self.jar);
        run("cannot write the class archive", dump).await?;
        self.verify(archive).await
    }

    /// A service's JVM would ignore a stale archive, but could crash on a damaged one.
    async fn verify(&self, archive: &Path) -> Result<(), FastStartError> {
        let mut dry_run = java(&self.command);
        dry_run.args(["-Xshare:on", "-XX:+VerifySharedSpaces", &archive_option(archive)]);
        dry_run.args(["--dry-run", "-jar"]).arg(&self.jar);
        run("the JVM rejects the class archive", dry_run).await
    }

    /// The options that make a process use the archive.
    pub(crate) fn archive_options(&self) -> Vec<String> {
        let archive = archive_option(&self.entry.folder.join(ARCHIVE));
        vec![archive, String::from("-Xshare:auto"), String::from("-Xlog:cds*=off")]
    }

    /// The options that make a process list its classes for [`Self::finish_class_list`].
    pub(crate) fn listing_options(&self, writer: &str) -> Vec<String> {
        vec![list_option(&self.draft(CLASS_LIST, writer))]
    }

    /// Returns the user's words with the prepared jar and these options.
    pub(crate) fn rewrite(&self, mut words: Vec<String>, options: Vec<String>) -> Vec<String> {
        words[self.command.jar_index] = self.jar.display().to_string();
        words.splice(1..1, options);
        words
    }

    /// Keeps the first useful list, and removes any other. Without a list, a later process or run
    /// writes one, so errors are ignored.
    pub(crate) fn finish_class_list(&self, writer: &str, is_useful: bool) {
        let draft = self.draft(CLASS_LIST, writer);
        let list = self.entry.folder.join(CLASS_LIST);
        if is_useful
            && !list.exists()
            && let Ok(classes) = fs::read(&draft)
        {
            let _ =
                fs::write(&draft, whole_lines(&classes)).and_then(|()| fs::rename(&draft, list));
        }
        let _ = fs::remove_file(&draft);
    }

    fn draft(&self, name: &str, writer: &str) -> PathBuf {
        self.entry.folder.join(format!("{name}.{}", sha256_of(writer.as_bytes())))
    }
}

/// A kill can cut the last line short, and the JVM refuses a malformed one.
fn whole_lines(text: &[u8]) -> &[u8] {
    &text[..memchr::memrchr(b'\n', text).map_or(0, |newline| newline + 1)]
}

fn list_option(list: &Path) -> String {
    format!("-XX:DumpLoadedClassList={}", list.display())
}

fn archive_option(archive: &Path) -> String {
    format!("-XX:SharedArchiveFile={}", archive.display())
}

/// The service's JVM, with only the options that matter to an archive.
fn java(command: &JarCommand) -> Command {
    let mut java = Command::new(&command.java);
    java.args(&command.archive_options).current_dir(&command.folder).stdin(Stdio::null());
    java.envs(command.env.iter().cloned());
    for name in OPTION_VARIABLES {
        java.env_remove(name);
    }
    java
}

/// The process tag of a JVM tool. It differs from every unit's tag, so the tool's CPU time is not
/// taken for the service's.
fn tool_tag() -> String {
    tool::process_tag("fast-start")
}

async fn run(failure: &str, java: Command) -> Result<(), FastStartError> {
    Ok(tool::run(failure, tool_tag(), java).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    fn prepared_in(folder: &Path, line: &str) -> PreparedJar {
        fs::write(folder.join("app.jar"), "").expect("written");
        PreparedJar {
            command: JarCommand::parse(&words(line), folder, &|_| None).expect("a command"),
            entry: CacheEntry::open(&folder.join("cache"), "key").expect("an entry"),
            jar: PathBuf::from("/extracted/app.jar"),
            has_archive: AtomicBool::new(false),
        }
    }

    #[test]
    fn the_options_of_the_user_come_last_and_the_arguments_stay() {
        let folder = tempfile::tempdir().expect("a directory");
        let line = "java -Xlog:cds -jar app.jar --input app.jar";
        let rewritten = prepared_in(folder.path(), line).rewrite(words(line), words("-a -b"));
        let expected = "java -a -b -Xlog:cds -jar /extracted/app.jar --input app.jar";
        assert_eq!(rewritten, words(expected));
    }

    #[test]
    fn only_the_first_useful_list_is_kept_without_its_unfinished_line() {
        let folder = tempfile::tempdir().expect("a directory");
        let prepared = prepared_in(folder.path(), "java -jar app.jar");
        for (writer, classes, is_useful) in [
            ("failed", "a/A\n", false),
            ("first", "a/B\na/C\n@lambda-pro", true),
            ("late", "a/D\n", true),
        ] {
            fs::write(prepared.draft(CLASS_LIST, writer), classes).expect("written");
            prepared.finish_class_list(writer, is_useful);
        }
        let entry = &prepared.entry.folder;
        assert_eq!(fs::read_to_string(entry.join(CLASS_LIST)).expect("a list"), "a/B\na/C\n");
        assert_eq!(fs::read_dir(entry).expect("a directory").count(), 1);
    }
}
