//! Compares the reports of a saved run with the evidence beside them.

pub(crate) mod fields;
pub(crate) mod pages;
pub(crate) mod rejudge;
