//! Faults without an injector. Their cells are planned as unsupported and never run.

use super::Fault;
pub use crate::spec::unbuilt::{SkewSpec, reason};

impl Fault for SkewSpec {}
