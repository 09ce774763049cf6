//! Adapts statements that were written for another server to a unit's database, much like
//! `pg_restore --no-owner --no-acl` into an existing database.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

use super::sql_script::{Statement, regex};

/// An identifier, which can be quoted or qualified.
const NAME: &str = r#"(?:"[^"]*"|[^\s",;()])+"#;
/// Roles belong to the server, so another unit may have created the same one.
const ROLE_EXISTS: &str = "duplicate_object OR unique_violation";

/// `client_encoding` is skipped because the text has been decoded, and is sent as UTF-8.
static SKIPPED: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?ix)^(?:GRANT\s|REVOKE\s|ALTER\s+DEFAULT\s+PRIVILEGES
        |(?:RE)?SET\s+SESSION\s+AUTHORIZATION|SET\s+(?:transaction_timeout|client_encoding)
        |(?:CREATE|DROP|ALTER|COMMENT\s+ON)\s+DATABASE\s)",
    )
});
static OWNER_CHANGE: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"(?is)^ALTER\s.*[^,\s]\s+OWNER\s+TO\s+([\w${}:]+|"[^"]+")\s*;?$"#));
/// `RENAME COLUMN owner TO x` matches `OWNER_CHANGE`, but must run.
static RENAME: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)\sRENAME\s"));
static SETTING: LazyLock<Regex> =
    LazyLock::new(|| regex(r"^(?:SET |SELECT pg_catalog\.set_config)"));
/// The statements with which `pg_dump --clean` starts.
static CLEAN_UP: LazyLock<Regex> = LazyLock::new(|| {
    regex(r"(?s)^(?:DROP |ALTER .*\sDROP |CREATE OR REPLACE VIEW |SELECT pg_catalog\.lo_unlink)")
});
static CREATE_ROLE: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)^CREATE\s+(?:ROLE|USER)\s"));
static CREATE_PUBLIC: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"(?i)^CREATE\s+SCHEMA\s+"?public"?\s*;?$"#));
static POLICY_ROLES: LazyLock<Regex> = LazyLock::new(|| {
    let policy = format!(r"(?:CREATE|ALTER)\s+POLICY\s+{NAME}\s+ON\s+{NAME}");
    regex(&format!(r"(?i)^{policy}(?:\s+(?:AS|FOR)\s+\w+)*\s+TO\s+({NAME}(?:\s*,\s*{NAME})*)"))
});
static ROLE: LazyLock<Regex> = LazyLock::new(|| regex(NAME));
static BUILT_IN_ROLE: LazyLock<Regex> = LazyLock::new(|| {
    regex(r#"(?i)^(?:"?public"?$|current_user$|current_role$|session_user$|"?pg_)"#)
});

/// Whether `pg_dump` wrote the text. Some tools remove its comments.
pub(super) fn is_dump(text: &str) -> bool {
    let markers = ["-- PostgreSQL database dump", "SELECT pg_catalog.set_config('search_path', ''"];
    text.lines().take(40).any(|line| markers.iter().any(|marker| line.starts_with(*marker)))
}

/// Whether the statement is about owners, privileges, databases or the client.
pub(super) fn is_skipped(sql: &str) -> bool {
    SKIPPED.is_match(sql) || new_owner(sql).is_some()
}

/// The statements to run instead of these.
pub(super) fn adapt(statements: Vec<Statement>, is_dump: bool) -> Vec<Statement> {
    let owners = statements.iter().filter_map(|statement| new_owner(&statement.sql));
    let owners: BTreeSet<String> = owners.map(str::to_owned).collect();
    let mut adapted = Vec::new();
    let mut is_cleaning_up = is_dump;
    for Statement { line, mut sql, data } in statements {
        if is_skipped(&sql) {
            continue;
        }
        is_cleaning_up = is_cleaning_up && (SETTING.is_match(&sql) || CLEAN_UP.is_match(&sql));
        let role_list = POLICY_ROLES.captures(&sql).and_then(|captures| captures.get(1));
        if let Some(range) = role_list.map(|list| list.range()) {
            let roles: Vec<&str> =
                ROLE.find_iter(&sql[range.clone()]).map(|m| m.as_str()).collect();
            for role in roles.iter().filter(|role| !BUILT_IN_ROLE.is_match(role)) {
                let create = ignoring_errors(&format!("CREATE ROLE {role}"), ROLE_EXISTS);
                adapted.push(Statement { line, sql: create, data: None });
            }
            // The unit's role replaces the original owner, so it needs that owner's policies.
            let names_owner = roles.iter().any(|role| owners.contains(*role));
            if names_owner {
                sql.insert_str(range.end, ", CURRENT_USER");
            }
        } else if CREATE_ROLE.is_match(&sql) {
            sql = ignoring_errors(&sql, ROLE_EXISTS);
        } else if CREATE_PUBLIC.is_match(&sql) {
            sql = String::from("CREATE SCHEMA IF NOT EXISTS public");
        } else if is_cleaning_up && CLEAN_UP.is_match(&sql) {
            // The objects do not exist in a new database. psql also continues after these errors.
            sql = ignoring_errors(&sql, "OTHERS");
        }
        adapted.push(Statement { line, sql, data });
    }
    adapted
}

fn new_owner(sql: &str) -> Option<&str> {
    let owner = OWNER_CHANGE.captures(sql)?.get(1)?;
    (!RENAME.is_match(sql)).then_some(owner.as_str())
}

/// The server catches the error, so that it does not abort a surrounding transaction.
pub(super) fn ignoring_errors(sql: &str, conditions: &str) -> String {
    format!(
        "DO $ackproof$ BEGIN EXECUTE $ackproof_sql${sql}$ackproof_sql$; \
         EXCEPTION WHEN {conditions} THEN NULL; END $ackproof$"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::servers::effects::postgres::sql_script::SqlScript;

    fn adapted(text: &str) -> Vec<String> {
        let script = SqlScript::parse("dump.sql", text).expect("valid");
        script.statements.into_iter().map(|statement| statement.sql).collect()
    }

    #[test]
    fn the_roles_of_a_policy_are_created_before_it() {
        let policy =
            r#"CREATE POLICY "to x" ON public.t FOR SELECT TO reporting, "A, b" USING (true);"#;
        let expected = [
            ignoring_errors("CREATE ROLE reporting", ROLE_EXISTS),
            ignoring_errors(r#"CREATE ROLE "A, b""#, ROLE_EXISTS),
            policy.to_owned(),
        ];
        assert_eq!(adapted(&format!("{policy} GRANT SELECT ON t TO reporting;")), expected);
        for unchanged in ["CREATE POLICY p ON t TO PUBLIC;", "ALTER POLICY p ON t RENAME TO q;"] {
            assert_eq!(adapted(unchanged), [unchanged]);
        }
    }

    #[test]
    fn a_policy_for_the_original_owner_applies_to_the_new_owner() {
        let statements = adapted("ALTER TABLE t OWNER TO app; CREATE POLICY p ON t TO app;");
        assert_eq!(statements[1], "CREATE POLICY p ON t TO app, CURRENT_USER;");
    }

    #[test]
    fn only_the_clean_up_at_the_start_of_a_dump_may_fail() {
        let sql = "SET client_encoding = 'LATIN1'; SET row_security = off; DROP TABLE t; \
                   CREATE SCHEMA public; DROP TABLE u;";
        let expected = [
            "SET row_security = off;".to_owned(),
            ignoring_errors("DROP TABLE t;", "OTHERS"),
            "CREATE SCHEMA IF NOT EXISTS public".to_owned(),
            "DROP TABLE u;".to_owned(),
        ];
        assert_eq!(adapted(&format!("--\n-- PostgreSQL database dump\n{sql}")), expected);
        assert_eq!(adapted(sql)[1], "DROP TABLE t;");
    }

    #[test]
    fn a_statement_that_does_more_than_change_the_owner_is_kept() {
        let sql = "ALTER TABLE t ADD UNIQUE (id), OWNER TO app;";
        assert_eq!(adapted(sql), [sql]);
    }
}
