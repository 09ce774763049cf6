//! Checks parsed files against the rules of the language and the delivery contract.

pub(super) mod lint;
mod location;
pub mod machinery;
pub mod rule;
pub(super) mod scene;
pub(super) mod validate;
