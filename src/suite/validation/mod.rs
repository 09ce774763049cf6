//! Checks parsed files against the rules of the language and the delivery contract.

pub(super) mod lint;
pub(crate) mod location;
pub(crate) mod rule;
pub(crate) mod unsupported;
pub(crate) mod validate;
pub(super) mod validator;
