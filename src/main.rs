//! The `ackproof` binary: prepares the process environment and runs the command line.

use std::ffi::OsStr;
use std::process::ExitCode;

// Records are allocated and freed on different threads, which is slow with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[expect(unsafe_code, reason = "sqlx and testcontainers take these settings from the environment")]
fn main() -> ExitCode {
    ackproof::internals::capture_environment();
    // Inherited settings describe the user's own database. Removing them here covers the runner's
    // connections and every child process. Variables from a suite are set per process, later.
    for (name, _) in std::env::vars_os().filter(|(name, _)| configures_postgres(name)) {
        // SAFETY: no other thread exists yet, and `vars_os` iterates over a copy.
        unsafe { std::env::remove_var(name) };
    }
    for (name, value) in ackproof::internals::select_context() {
        // SAFETY: no other thread exists yet.
        match value {
            Some(value) => unsafe { std::env::set_var(name, value) },
            None => unsafe { std::env::remove_var(name) },
        }
    }
    ExitCode::from(ackproof::internals::run_command_line())
}

/// Matches the naming scheme of libpq, because drivers and new releases add variables to it.
fn configures_postgres(name: &OsStr) -> bool {
    let rest = name.to_str().and_then(|name| name.strip_prefix("PG")).unwrap_or_default();
    rest == "CONNECT_TIMEOUT"
        || (!rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_uppercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_postgres_client_variables_are_removed() {
        for name in ["PGHOSTADDR", "PGSERVICE", "PGSSLMODE", "PGOPTIONS", "PGCONNECT_TIMEOUT"] {
            assert!(configures_postgres(OsStr::new(name)), "{name}");
        }
        for name in ["PG", "PG_CONFIG", "PGP_KEY_ID", "GPGKEY", "PATH"] {
            assert!(!configures_postgres(OsStr::new(name)), "{name}");
        }
    }
}
