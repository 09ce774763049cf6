//! Lists the commands of a shell script without running it. It follows variables, `for` loops,
//! functions and nested scripts, and takes every branch. A value that it cannot know keeps its `$`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::project::Service;

/// These bound the work on a script that recurses, or that doubles a value in a loop.
const MAX_STEPS: usize = 20_000;
const MAX_DEPTH: usize = 12;
const MAX_STATEMENT_BYTES: usize = 16 << 10;
const SHELLS: [&str; 6] = ["sh", "bash", "ash", "dash", "source", "."];
/// A command or an assignment follows each of these.
const PREFIXES: [&str; 13] = [
    "do", "then", "else", "if", "elif", "!", "exec", "export", "local", "readonly", "declare",
    "-a", "function",
];

static REFERENCE: LazyLock<Regex> = LazyLock::new(|| {
    let array = r#""?\$\{(?<array>[[:word:]]+)\[[@*]\]\}"?"#;
    let braced = r"\$\{(?<braced>[[:word:]]+)(?::?-(?<default>[^{}]*))?\}";
    Regex::new(&format!(r"{array}|{braced}|\$(?<plain>[[:word:]]+)")).expect("a constant pattern")
});

/// The words of each command that a service runs. `read_script` gives the content of a path.
pub(super) fn commands_of(
    service: &Service,
    read_script: &dyn Fn(&str) -> Option<String>,
) -> Vec<Vec<String>> {
    let mut reader = Reader {
        read_script,
        variables: service.owned_variables(),
        functions: BTreeMap::new(),
        commands: Vec::new(),
        steps: 0,
    };
    reader.command(service.arguments().map(String::from).collect(), 0);
    reader.commands
}

/// Substitutes the variables that have a value or a default.
pub(super) fn expand(text: &str, variables: &BTreeMap<String, String>) -> String {
    let value_of = |reference: &Captures| {
        let name = ["array", "braced", "plain"].iter().find_map(|group| reference.name(group));
        let value = name.and_then(|name| variables.get(name.as_str())).map(String::as_str);
        let default = reference.name("default").map(|default| default.as_str());
        value.or(default).unwrap_or(&reference[0]).to_owned()
    };
    REFERENCE.replace_all(text, value_of).into_owned()
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

struct Reader<'a> {
    read_script: &'a dyn Fn(&str) -> Option<String>,
    variables: BTreeMap<String, String>,
    functions: BTreeMap<String, Vec<String>>,
    commands: Vec<Vec<String>>,
    steps: usize,
}

impl Reader<'_> {
    fn block(&mut self, mut remaining: &[String], depth: usize) {
        while let Some((statement, rest)) = remaining.split_first() {
            remaining = rest;
            self.steps += 1;
            if self.steps > MAX_STEPS || depth > MAX_DEPTH {
                return;
            }
            if let Some(name) = statement.strip_suffix("()").filter(|name| !name.contains('=')) {
                remaining = remaining.get(1..).unwrap_or_default();
                let body = take_body(&mut remaining, &["{"], "}");
                self.functions.insert(name.trim().to_owned(), body.to_vec());
                continue;
            }
            let expanded = expand(statement, &self.variables);
            if expanded.len() > MAX_STATEMENT_BYTES {
                continue;
            }
            if let Some((name, items)) = expanded.split_once("=(") {
                self.variables.insert(name.to_owned(), items.trim_end_matches(')').to_owned());
                continue;
            }
            let words = shlex::split(&expanded).unwrap_or_default();
            match words.as_slice() {
                [keyword, name, _, items @ ..] if keyword == "for" => {
                    let body = take_body(&mut remaining, &["for", "while", "until"], "done");
                    let is_computed = expanded.contains(['$', '`']);
                    let unknown = [String::from("$?")];
                    for item in if is_computed { &unknown[..] } else { items } {
                        self.variables.insert(name.clone(), item.clone());
                        self.block(body, depth + 1);
                    }
                }
                _ => self.command(words, depth),
            }
        }
    }

    fn command(&mut self, mut words: Vec<String>, depth: usize) {
        while let Some((name, value)) = words.first().and_then(|word| word.split_once('=')) {
            self.variables.insert(name.to_owned(), value.to_owned());
            words.remove(0);
        }
        let Some((program, arguments)) = words.split_first() else { return };
        if let Some(body) = self.functions.get(program).cloned() {
            let outer_variables = self.variables.clone();
            for (index, argument) in arguments.iter().enumerate() {
                self.variables.insert((index + 1).to_string(), argument.clone());
            }
            self.block(&body, depth + 1);
            self.variables = outer_variables;
        } else if let Some(script) = self.script_of(program, arguments) {
            self.block(&statements(&script), depth + 1);
        } else {
            self.commands.push(words);
        }
    }

    fn script_of(&self, program: &str, arguments: &[String]) -> Option<String> {
        if !SHELLS.contains(&file_name(program)) {
            return (self.read_script)(program);
        }
        let is_inline = |word: &String| word.starts_with('-') && word.contains('c');
        match arguments.iter().position(is_inline) {
            Some(index) => arguments.get(index + 1).cloned(),
            None => (self.read_script)(arguments.iter().find(|word| !word.starts_with('-'))?),
        }
    }
}

/// Removes the statements up to the end of the current block, and returns them.
fn take_body<'a>(remaining: &mut &'a [String], openers: &[&str], closer: &str) -> &'a [String] {
    let all: &'a [String] = remaining;
    let mut open_blocks = 1;
    let end = all.iter().position(|statement| {
        let keyword = statement.split_whitespace().next().unwrap_or_default();
        open_blocks += i32::from(openers.contains(&keyword)) - i32::from(keyword == closer);
        open_blocks == 0
    });
    let end = end.unwrap_or(all.len());
    *remaining = all.get(end + 1..).unwrap_or_default();
    &all[..end]
}

/// Splits a script at its unquoted operators, and drops the comments.
fn statements(script: &str) -> Vec<String> {
    let script = script.replace('\r', "").replace("\\\n", "");
    let mut chars = script.chars().peekable();
    let mut statements = Vec::new();
    let mut current = String::new();
    // The character that ends the open quote, array or substitution.
    let mut closer = None;
    while let Some(c) = chars.next() {
        let starts_word = current.is_empty() || current.ends_with(char::is_whitespace);
        match c {
            '\\' if closer != Some('\'') => current.extend(std::iter::once(c).chain(chars.next())),
            _ if closer.is_some() => {
                closer = closer.filter(|closer| *closer != c);
                current.push(c);
            }
            '#' if starts_word => while chars.next_if(|next| *next != '\n').is_some() {},
            '&' if current.ends_with('>') => current.push(c),
            '\n' | ';' | '&' | '|' => statements.push(std::mem::take(&mut current)),
            '{' if chars.peek().is_some_and(|next| next.is_whitespace()) => {
                statements.extend([std::mem::take(&mut current), String::from("{")]);
            }
            _ => {
                closer = match c {
                    '"' | '\'' | '`' => Some(c),
                    '(' if current.ends_with(['=', '$']) => Some(')'),
                    _ => None,
                };
                current.push(c);
            }
        }
    }
    statements.push(current);
    let bare = statements.iter().map(|statement| without_prefixes(statement));
    bare.filter(|statement| !statement.is_empty()).map(String::from).collect()
}

fn without_prefixes(statement: &str) -> &str {
    let mut rest = statement.trim();
    while let Some(word) = rest.split_whitespace().next().filter(|word| PREFIXES.contains(word)) {
        rest = rest[word.len()..].trim_start();
    }
    rest
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn commands(script: &str) -> Vec<String> {
        let command = Some(["/bin/sh", "-ec", script].map(String::from).to_vec());
        let read_script = |path: &str| (path == "/job.sh").then(|| String::from("add mounted"));
        let commands = commands_of(&Service { command, ..Service::default() }, &read_script);
        commands.iter().map(|words| words.join(" ")).collect()
    }

    #[test]
    fn variables_loops_functions_and_scripts_are_followed() {
        for (script, expected) in [
            ("# it's a comment\nadd \\\n 'a;b' && add ${N:-3}", ["add a;b", "add 3"]),
            ("ALL='a b'; for t in $ALL; do add \"$t\"; done", ["add a", "add b"]),
            ("ALL=(\n\"a\"\nb\n)\nfor t in \"${ALL[@]}\"\ndo\nadd $t\ndone", ["add a", "add b"]),
            ("f() {\nlocal t=$1\nadd $t ${2:-1}\n}\nf a 6; f b", ["add a 6", "add b 1"]),
            ("for t in $(cat a b); do add $t; done; bash /job.sh", ["add $?", "add mounted"]),
        ] {
            assert_eq!(commands(script), expected, "{script}");
        }
    }

    #[test]
    fn recursion_ends() {
        assert!(commands("f() { f; f; f; }; f").is_empty());
    }

    proptest! {
        #[test]
        fn nothing_panics(script in r#"(for a in |done|do |f\(\)|[af é$=(){}'"\\;&#\n]){0,40}"#) {
            commands(&script);
        }
    }
}
