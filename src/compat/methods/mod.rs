//! Forwards the released names of methods. A method cannot have an alias.

#[cfg(feature = "servers")]
mod run;
