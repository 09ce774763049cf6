//! The public API that 0.2.0 added to the earlier releases.
//!
//! A type's members are listed under one of its names, and `same_types` covers its other names.
//! Functions and constants are listed under every path, including the older re-exports that the
//! earlier lists only import.

mod brokers;
mod checks;
mod cli;
mod env;
mod evidence;
mod faults;
mod names;
mod paths;
mod plan;
mod reports;
mod run;
mod same_types;
mod suite;
