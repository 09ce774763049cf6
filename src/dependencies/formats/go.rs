//! Parses go.mod, which since Go 1.17 lists the selected version of every module of a build.

use gomod_parser::{GoMod, Module, ModuleReplacement, Replacement};

use super::packages::Ecosystem::Go;
use super::{Content, Entry, ParseError, Reason};

const OTHER_DIRECTIVES: [&str; 8] =
    ["module", "go", "toolchain", "godebug", "tool", "exclude", "retract", "ignore"];

pub(super) fn parse(text: &str) -> Result<Content, ParseError> {
    let GoMod { require, replace, .. } = parse_directives(text)?;
    let is_about_client = |replacement: &&ModuleReplacement| {
        let target = match &replacement.replacement {
            Replacement::Module(module) => Go.client(&module.module_path),
            Replacement::FilePath(_) => None,
        };
        target.or_else(|| Go.client(&replacement.module_path)).is_some()
    };
    let replacements: Vec<&ModuleReplacement> = replace.iter().filter(is_about_client).collect();
    let entries = require.iter().filter_map(|required| entry_of(&required.module, &replacements));
    Ok(Content { entries: entries.collect(), ..Content::default() })
}

/// Gives the library one directive at a time, because it rejects layouts that Go accepts: empty
/// blocks, quotes, and comments after a replacement.
fn parse_directives(text: &str) -> Result<GoMod, ParseError> {
    let invalid = |line| ParseError::Syntax { line, syntax: "in go.mod" };
    let mut all = GoMod::default();
    let mut open_block: Option<(usize, String)> = None;
    for (index, line) in text.lines().enumerate() {
        let code = line.split("//").next().unwrap_or_default().replace(['"', '`'], "");
        let code = code.replace('(', " ( ").replace(')', " ) ");
        let mut words: Vec<&str> = code.split_whitespace().collect();
        match words.as_slice() {
            [] | [_, "(", ")"] => continue,
            [verb, "("] if open_block.is_none() => {
                open_block = Some((index + 1, (*verb).to_owned()));
                continue;
            }
            [")"] if open_block.is_some() => {
                open_block = None;
                continue;
            }
            _ => {}
        }
        if let Some((_, verb)) = &open_block {
            words.insert(0, verb);
        }
        if words.first().is_some_and(|verb| OTHER_DIRECTIVES.contains(verb)) {
            continue;
        }
        let directive = format!("{}\n", words.join(" "));
        let parsed: GoMod = directive.parse().map_err(|_| invalid(index + 1))?;
        all.require.extend(parsed.require);
        all.replace.extend(parsed.replace);
    }
    open_block.map_or(Ok(all), |(line, _)| Err(invalid(line)))
}

fn entry_of(required: &Module, replacements: &[&ModuleReplacement]) -> Option<Entry> {
    let resolved =
        |module: &Module| Entry::resolved(Go, &module.module_path, Some(&module.version));
    let applicable = replacements.iter().filter(|replacement| {
        replacement.module_path == required.module_path
            && replacement.version.as_ref().is_none_or(|version| *version == required.version)
    });
    // A replacement of this one version takes precedence.
    let replacement = applicable.max_by_key(|replacement| replacement.version.is_some());
    match replacement.map(|replacement| &replacement.replacement) {
        None => resolved(required),
        Some(Replacement::FilePath(_)) => Entry::resolved(Go, &required.module_path, None),
        Some(Replacement::Module(module)) => {
            resolved(module).or_else(|| Entry::declared(Go, &required.module_path, Reason::Fork))
        }
    }
}
