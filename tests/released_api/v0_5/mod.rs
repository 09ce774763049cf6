//! The public API that 0.5.0 added to the earlier releases. It added no path or function, and only
//! gave variants to a type that may grow.

mod evidence;
