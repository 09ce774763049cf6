//! Recognises a command that runs `java -jar`, and reads from it all that a class archive depends
//! on.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::FastStartError;

/// A JVM takes options from these too.
pub(super) const OPTION_VARIABLES: [&str; 3] =
    ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"];
/// They decide which JVM a command runs.
const LOCATION_VARIABLES: [&str; 2] = ["PATH", "JAVA_HOME"];
/// The options whose value can be the next word.
const OPTIONS_WITH_VALUE: &str = "-cp -classpath --class-path -p --module-path --add-modules \
    --add-opens --add-exports --add-reads --enable-native-access";
/// Prefixes of the options that manage an archive, change how classes load, or hide further
/// options in a file.
const CONFLICTING_OPTIONS: &str = "-Xshare -XX:Shared -XX:ArchiveClassesAtExit -XX:AOT \
    -XX:+AutoCreateSharedArchive -XX:DumpLoadedClassList -javaagent -agentlib -agentpath \
    -Xbootclasspath --patch-module --upgrade-module-path --limit-modules \
    -Djava.system.class.loader -Djarmode -XX:Flags -XX:VMOptionsFile @";
/// Prefixes of the options that must be the same when an archive is written and read, such as the
/// collector and the size of a pointer. Others can have secrets, or differ for each process.
const ARCHIVE_OPTIONS: &str = "-XX:+Use -XX:-Use -XX:+Unlock -Xmx -XX:MaxHeapSize -XX:MaxRAM \
    -XX:ObjectAlignmentInBytes -XX:-CompactStrings --enable-preview";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JarCommand {
    pub(super) java: String,
    pub(super) folder: PathBuf,
    pub(super) env: Vec<(&'static str, String)>,
    pub(super) archive_options: Vec<String>,
    pub(super) jar: PathBuf,
    /// The jar's place among the words.
    pub(super) jar_index: usize,
    /// The jar's size and time, which make this another command after each build.
    stamp: (u64, SystemTime),
}

impl JarCommand {
    /// `variable` looks up the environment of the process.
    pub(crate) fn parse(
        words: &[String],
        folder: &Path,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, FastStartError> {
        let java = words.first().filter(|program| Path::new(program).ends_with("java"));
        let java = java.ok_or(FastStartError::NoJarCommand)?;
        let takes_value = |word: &str| OPTIONS_WITH_VALUE.split(' ').any(|option| option == word);
        let is_operand = |index: &usize| {
            !words[*index].starts_with(['-', '@']) && !takes_value(&words[index - 1])
        };
        let jar_index = (1..words.len()).find(is_operand).unwrap_or(words.len());

        let [tool_options, launcher_options, final_options] =
            OPTION_VARIABLES.map(|name| variable(name).unwrap_or_default());
        let mut options = Vec::from_iter(tool_options.split_whitespace());
        options.extend(launcher_options.split_whitespace());
        options.extend(words[1..jar_index].iter().map(String::as_str));
        options.extend(final_options.split_whitespace());
        for option in &options {
            // The rest of an option can be an agent's licence key.
            if let Some(prefix) = find_prefix(CONFLICTING_OPTIONS, option) {
                return Err(FastStartError::OwnOption(prefix));
            }
        }
        let jar = words.get(jar_index).filter(|_| options.contains(&"-jar"));
        let jar = folder.join(jar.ok_or(FastStartError::NoJarCommand)?);
        options.retain(|option| find_prefix(ARCHIVE_OPTIONS, option).is_some());
        let env = LOCATION_VARIABLES.into_iter().filter_map(|name| Some((name, variable(name)?)));
        Ok(Self {
            java: java.clone(),
            folder: folder.to_owned(),
            env: env.collect(),
            archive_options: options.into_iter().map(str::to_owned).collect(),
            stamp: stamp_of(&jar)?,
            jar,
            jar_index,
        })
    }

    pub(super) fn require_unchanged_jar(&self) -> Result<(), FastStartError> {
        let is_unchanged = stamp_of(&self.jar)? == self.stamp;
        is_unchanged.then_some(()).ok_or_else(|| FastStartError::JarChanged(self.jar.clone()))
    }
}

fn find_prefix(prefixes: &'static str, option: &str) -> Option<&'static str> {
    prefixes.split(' ').find(|prefix| option.starts_with(prefix))
}

fn stamp_of(jar: &Path) -> Result<(u64, SystemTime), FastStartError> {
    let stamp = jar.metadata().and_then(|metadata| Ok((metadata.len(), metadata.modified()?)));
    stamp.map_err(FastStartError::at(jar))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(folder: &Path, line: &str, tool_options: &str) -> Result<JarCommand, FastStartError> {
        let words = Vec::from_iter(line.split(' ').map(str::to_owned));
        let variable = |name: &str| (name == "JAVA_TOOL_OPTIONS").then(|| tool_options.to_owned());
        JarCommand::parse(&words, folder, &variable)
    }

    fn folder_with_jar() -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a directory");
        std::fs::write(folder.path().join("app.jar"), "first").expect("written");
        folder
    }

    #[test]
    fn the_jar_is_the_first_word_that_is_neither_an_option_nor_its_value() {
        let folder = folder_with_jar();
        for (line, expected) in [
            ("java -jar app.jar", 2),
            ("jdk/bin/java -jar -Dprofile=test app.jar other.jar -javaagent:x", 3),
            ("java --add-opens java.base/java.lang=ALL-UNNAMED -jar app.jar", 4),
        ] {
            let command = parse(folder.path(), line, "").expect(line);
            assert_eq!((command.jar_index, command.jar), (expected, folder.path().join("app.jar")));
        }
        for line in ["./run -jar app.jar", "java -cp app.jar Main -jar app.jar", "java -jar"] {
            let error = parse(folder.path(), line, "").expect_err(line);
            assert!(matches!(error, FastStartError::NoJarCommand), "{line}: {error}");
        }
    }

    #[test]
    fn an_archive_or_agent_of_the_user_is_named_without_its_value() {
        let folder = folder_with_jar();
        for (line, tool_options, expected) in [
            ("java -XX:SharedArchiveFile=app.jsa -jar app.jar", "", "-XX:Shared"),
            ("java -jar app.jar", "-Xmx1g -javaagent:apm.jar=key", "-javaagent"),
            ("java @options", "", "@"),
        ] {
            let error = parse(folder.path(), line, tool_options).expect_err(line);
            assert!(matches!(error, FastStartError::OwnOption(prefix) if prefix == expected));
        }
    }

    #[test]
    fn only_the_options_that_shape_an_archive_are_kept_in_the_order_of_the_jvm() {
        let folder = folder_with_jar();
        let line = "java -Dpassword=secret -Xmx2g -XX:+UseZGC -jar app.jar -Xmx3g";
        let command = parse(folder.path(), line, "-Xmx1g -Xss1m").expect("a command");
        assert_eq!(command.archive_options, ["-Xmx1g", "-Xmx2g", "-XX:+UseZGC"]);
    }

    #[test]
    fn a_build_makes_it_another_command() {
        let folder = folder_with_jar();
        let before = parse(folder.path(), "java -jar app.jar", "").expect("a command");
        assert!(before.require_unchanged_jar().is_ok());
        std::fs::write(&before.jar, "second").expect("written");
        assert!(matches!(before.require_unchanged_jar(), Err(FastStartError::JarChanged(_))));
        assert_ne!(parse(folder.path(), "java -jar app.jar", "").expect("a command"), before);
    }
}
