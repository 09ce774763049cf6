//! The public API that 0.4.0 added to the earlier releases. It added no path or function, and only
//! gave variants and fields to types that may grow.

mod brokers;
mod evidence;
mod faults;
mod suite;
