//! Adds what migrations use but do not create: their tool's history table, and the extensions
//! that an administrator or a hosting service installs beforehand.

use std::collections::BTreeSet;

use regex::Regex;

use super::pattern;
use super::tools::Tool;
use super::warning::Warning;
use crate::servers::effects::postgres::restore::ignoring_errors;
use crate::servers::effects::postgres::sql_script::{
    SqlScript, Statement, regex, without_literals,
};

/// The functions of each extension, and then its types, operator classes and views.
const EXTENSIONS: [(&str, &str, &str); 13] = [
    (
        "uuid-ossp",
        "uuid_generate_v1 uuid_generate_v1mc uuid_generate_v3 uuid_generate_v4 uuid_generate_v5 \
         uuid_nil",
        "",
    ),
    ("pgcrypto", "crypt digest gen_random_bytes gen_salt hmac pgp_sym_decrypt pgp_sym_encrypt", ""),
    ("citext", "", "citext"),
    ("hstore", "", "hstore"),
    ("ltree", "", "ltree lquery"),
    ("pg_trgm", "similarity word_similarity", "gin_trgm_ops gist_trgm_ops"),
    ("unaccent", "", "unaccent"),
    ("fuzzystrmatch", "levenshtein metaphone soundex", ""),
    ("intarray", "", "gin__int_ops gist__int_ops"),
    ("moddatetime", "moddatetime", ""),
    ("pg_stat_statements", "", "pg_stat_statements"),
    ("vector", "vector halfvec", ""),
    ("postgis", "geometry geography", ""),
];

/// An optional schema, a name, and the parenthesis of a call.
const NAME: &str = r"(?:([a-z_][a-z0-9_]*)\.)?([a-z_][a-z0-9_]*)(\s*\()?";
const DEFINITION: &str = r"(?x)(?:create\s+(?:or\s+replace\s+|materialized\s+|unlogged\s+)?
    (?:extension|function|procedure|aggregate|type|domain|table|view)|rename\s+to)
    \s+(?:if\s+not\s+exists\s+)?(?:\w+\.)?([\w-]+)";
const NAMED_EXTENSION: &str = r"^(?:alter|comment\s+on)\s+extension\s+([\w-]+)";
/// GiST compares ordinary columns for equality only with btree_gist.
const GIST_EQUALITY: &str = r"(?s)exclude\s+using\s+gist\s*\(.*\swith\s*=";
/// The body of these is code, although it is a literal.
const HAS_BODY: &str = r"(?i)^(?:DO|CREATE\s+(?:OR\s+REPLACE\s+)?(?:FUNCTION|PROCEDURE))\s";

struct Prerequisite {
    kind: &'static str,
    name: String,
    schema: Option<String>,
    sql: String,
}

impl Prerequisite {
    fn extension(name: &str, schema: Option<&str>) -> Self {
        let mut sql = format!("CREATE EXTENSION IF NOT EXISTS \"{name}\"");
        sql.extend(schema.map(|schema| format!(" SCHEMA {schema}")));
        Self { kind: "extension", name: name.to_owned(), schema: schema.map(str::to_owned), sql }
    }

    fn table(name: &str, columns: &str, schema: Option<&str>) -> Self {
        let qualifier = schema.map(|schema| format!("{schema}.")).unwrap_or_default();
        let sql = format!("CREATE TABLE IF NOT EXISTS {qualifier}{name} ({columns})");
        Self { kind: "table", name: name.to_owned(), schema: schema.map(str::to_owned), sql }
    }

    /// If the server lacks an extension, the statement that needs it gives the error.
    fn to_statement(&self, line: usize) -> Statement {
        let sql = match &self.schema {
            Some(schema) => format!("CREATE SCHEMA IF NOT EXISTS {schema}; {}", self.sql),
            None => self.sql.clone(),
        };
        Statement { line, sql: ignoring_errors(&sql, "OTHERS"), data: None }
    }
}

/// Creates each before its first use, and returns one warning for it.
pub(super) fn add(tool: &Tool, scripts: &mut [SqlScript]) -> Vec<Warning> {
    let relevant = relevant_words(tool);
    let code_of = |script: &SqlScript| {
        Vec::from_iter(script.statements.iter().map(|one| code(&one.sql, &relevant)))
    };
    let code_by_script: Vec<Vec<String>> = scripts.iter().map(code_of).collect();
    let mut defined = BTreeSet::new();
    for code in code_by_script.iter().flatten() {
        defined.extend(pattern(DEFINITION).captures_iter(code).map(|found| found[1].to_owned()));
    }
    let mut warnings = Vec::new();
    for (script, codes) in scripts.iter_mut().zip(code_by_script) {
        for (statement, code) in std::mem::take(&mut script.statements).into_iter().zip(codes) {
            for prerequisite in used_by(&code, tool, &defined) {
                if defined.insert(prerequisite.name.clone()) {
                    script.statements.push(prerequisite.to_statement(statement.line));
                    let Prerequisite { kind, name, .. } = prerequisite;
                    let place = format!("{}:{}", script.file, statement.line);
                    warnings.push(Warning::Assumed { place, kind, name });
                }
            }
            script.statements.push(statement);
        }
    }
    warnings
}

/// Matches every statement that may define or use a prerequisite.
fn relevant_words(tool: &Tool) -> Regex {
    let mut words = vec!["extension", "exclude"];
    for (_, functions, others) in EXTENSIONS {
        words.extend(functions.split_whitespace().chain(others.split_whitespace()));
    }
    words.extend(tool.history_tables.iter().map(|(name, _)| *name));
    regex(&format!(r"(?i-u)\b(?:{})\b", words.join("|")))
}

/// In lower case, and without the quotes of identifiers. It is empty for an irrelevant statement,
/// of which a seed can have millions.
fn code(sql: &str, relevant: &Regex) -> String {
    if !relevant.is_match(sql) {
        return String::new();
    }
    let code = if pattern(HAS_BODY).is_match(sql) {
        pattern(r"--[^\n]*").replace_all(sql, "").into_owned()
    } else {
        without_literals(sql)
    };
    code.to_ascii_lowercase().replace('"', "")
}

fn used_by(code: &str, tool: &Tool, defined: &BTreeSet<String>) -> Vec<Prerequisite> {
    let mut used = Vec::new();
    if code.is_empty() || code.starts_with("drop") {
        return used;
    }
    if let Some(found) =
        pattern(NAMED_EXTENSION).captures(code).filter(|found| &found[1] != "plpgsql")
    {
        used.push(Prerequisite::extension(&found[1], None));
    }
    if pattern(GIST_EQUALITY).is_match(code) {
        used.push(Prerequisite::extension("btree_gist", None));
    }
    for found in pattern(NAME).captures_iter(code).filter(|found| !defined.contains(&found[2])) {
        let schema = found.get(1).map(|schema| schema.as_str());
        let name = &found[2];
        let is_call = found.get(3).is_some();
        let is_in = |names: &str| names.split(' ').any(|one| one == name);
        for (extension, functions, others) in EXTENSIONS {
            if is_call && is_in(functions) || is_in(others) {
                used.push(Prerequisite::extension(extension, schema));
            }
        }
        let tables = tool.history_tables.iter().filter(|(table, _)| *table == name);
        used.extend(tables.map(|(_, columns)| Prerequisite::table(name, columns, schema)));
    }
    used
}

#[cfg(test)]
mod tests {
    use crate::servers::effects::postgres::migrations::tests::{read_folder, statements};

    #[test]
    fn what_is_used_but_not_created_is_added_once_with_a_warning() {
        for (path, sql, expected) in [
            ("1_a/up.sql", "DELETE FROM __diesel_schema_migrations;", "run_on timestamp"),
            ("V1__a.sql", "SELECT * FROM app.flyway_schema_history;", "SCHEMA IF NOT EXISTS app"),
            ("1.sql", "CREATE TABLE t (a CITEXT, b citext);", "\"citext\""),
            ("1.sql", "INSERT INTO t VALUES (ext.uuid_generate_v4());", "\"uuid-ossp\" SCHEMA ext"),
            ("1.sql", "ALTER TABLE t ADD EXCLUDE USING gist (a WITH =);", "btree_gist"),
            ("1.sql", "ALTER EXTENSION cube UPDATE;", "\"cube\""),
        ] {
            let schema = read_folder(&[(path, sql)]).expect(sql);
            let applied = statements(&schema);
            assert!(applied.len() == 2 && applied[0].contains(expected), "{applied:?}");
            assert_eq!(schema.describe_warnings(false).len(), 1, "{sql}");
        }
    }

    #[test]
    fn own_definitions_columns_and_text_need_nothing() {
        for sql in [
            "CREATE EXTENSION \"uuid-ossp\"; SELECT uuid_generate_v4();",
            "CREATE DOMAIN citext AS text; CREATE TABLE t (a citext);",
            "CREATE TABLE digest (similarity int, vector text DEFAULT 'hstore');",
            "SELECT * FROM __diesel_schema_migrations;",
        ] {
            assert!(read_folder(&[("1.sql", sql)]).expect(sql).warnings.is_empty(), "{sql}");
        }
    }
}
