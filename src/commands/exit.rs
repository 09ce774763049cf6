//! The exit codes. CI pipelines rely on them, so a code never changes its meaning.

/// Nothing failed.
pub(crate) const OK: u8 = 0;
/// A guarantee was violated.
pub(crate) const FAILED: u8 = 1;
/// The command line or a suite is invalid.
pub(crate) const USAGE: u8 = 2;
/// Nothing failed, but a result is inconclusive.
pub(crate) const INCONCLUSIVE: u8 = 3;
/// A signal interrupted the command. Reports are still written.
pub(crate) const INTERRUPTED: u8 = 130;

/// Turns `OK` into `INCONCLUSIVE`, and keeps any other code.
pub(crate) fn at_least_inconclusive(code: u8) -> u8 {
    if code == OK { INCONCLUSIVE } else { code }
}
