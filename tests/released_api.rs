//! Stops compiling when a change breaks the public Rust API of a release. Nothing here runs.
//!
//! The modules list that API as input to the macros below. Fix the library, not the lists: only
//! add to them, at a release. `_` stands for a type that has no public path, and generic functions
//! are called with one concrete type. The `open_*` lists hold the 22 types that
//! `docs/compatibility.md` allows to grow.

// The code is only type-checked, so it discards every value.
#![allow(unused, deprecated, clippy::all)]

use std::convert::identity;

/// An expression of any type.
fn any<T>() -> T {
    unreachable!("this code is only type-checked")
}

/// Gives the type of a future's output without awaiting it, which would cost compile time.
fn output<F: Future>(_: F) -> F::Output {
    any()
}

fn item<I: Iterator>(_: I) -> I::Item {
    any()
}

/// Type-checks statements in a function that is never called, so no machine code is generated.
macro_rules! type_check {
    ($($statements:tt)*) => {
        const _: () = {
            fn never_called() {
                $($statements)*
            }
        };
    };
}

/// Imports each name from its module.
macro_rules! paths {
    ($($($module:ident)::+ { $($name:ident),* })*) => {
        $(use $($module::)+{$($name as _),*};)*
    };
}

/// Constructs each struct, which fails if a field is added, removed or changed.
macro_rules! structs {
    ($(
        $name:ident $(<$argument:ty>)?
        $(($($item:ty),*))? $({ $($field:ident: $type:ty),* })?;
    )*) => {
        type_check! {$(
            let _: $name $(<$argument>)? =
                $name $(($(crate::any::<$item>()),*))? $({ $($field: crate::any::<$type>()),* })?;
        )*}
    };
}

/// Reads the listed fields of structs that also have private ones.
macro_rules! public_fields {
    ($($name:ident { $($field:ident: $type:ty),* };)*) => {
        // Unlike a reference, a raw pointer allows no deref coercion from another type.
        type_check! {$($(
            let _: *const $type = &crate::any::<&$name>().$field;
        )*)*}
    };
}

/// Reads the listed fields of structs that may gain fields.
macro_rules! open_structs {
    ($($list:tt)*) => {
        public_fields! { $($list)* }
    };
}

/// Constructs the listed variants of enums that may gain variants.
macro_rules! open_enums {
    ($($name:ident $(<$argument:ty>)? {
        $($variant:ident $(($($item:ty),*))? $({ $($field:ident: $type:ty),* })?),*
    })*) => {
        type_check! {$(
            let mut value = crate::any::<$name $(<$argument>)?>();
            $(
                value = $name::$variant
                    $(($(crate::any::<$item>()),*))? $({ $($field: crate::any::<$type>()),* })?;
            )*
        )*}
    };
}

/// Constructs every variant and matches exhaustively, which fails if a variant is added.
macro_rules! enums {
    ($($name:ident $(<$argument:ty>)? {
        $($variant:ident $(($($items:tt)*))? $({ $($fields:tt)* })?),*
    })*) => {
        open_enums! {$(
            $name $(<$argument>)? { $($variant $(($($items)*))? $({ $($fields)* })?),* }
        )*}
        type_check! {$(
            match crate::any::<$name $(<$argument>)?>() {
                $($name::$variant { .. } => {})*
            }
        )*}
    };
}

macro_rules! aliases {
    ($($name:ident = $type:ty;)*) => {
        type_check! {$(
            let _: std::marker::PhantomData<$name> = std::marker::PhantomData::<$type>;
        )*}
    };
}

macro_rules! constants {
    ($($($path:ident)::+ : $type:ty;)*) => {
        type_check! {$(
            let _: $type = $($path)::+;
        )*}
    };
}

/// Calls each function, and checks the type that `$adapter` makes of its result.
macro_rules! calls {
    ($adapter:ident; $(
        $($path:ident)::+ $(<$argument:ty>)? ($($parameter:ty),*) $(-> $result:ty)?;
    )*) => {
        type_check! {$(
            let _: ($($result)?) = crate::$adapter(
                $($path)::+ $(::<$argument>)? ($(crate::any::<$parameter>()),*)
            );
        )*}
    };
}

/// A method's receiver is its first parameter.
macro_rules! functions {
    ($($list:tt)*) => {
        calls! { identity; $($list)* }
    };
}

macro_rules! async_functions {
    ($($list:tt)*) => {
        calls! { output; $($list)* }
    };
}

/// Functions that return `impl Iterator`. The listed result is the type of an item.
macro_rules! iterators {
    ($($list:tt)*) => {
        calls! { item; $($list)* }
    };
}

#[path = "released_api/brokers.rs"]
mod brokers;
#[path = "released_api/checks.rs"]
mod checks;
#[path = "released_api/cli.rs"]
mod cli;
#[path = "released_api/env.rs"]
mod env;
#[path = "released_api/evidence.rs"]
mod evidence;
#[path = "released_api/faults.rs"]
mod faults;
#[path = "released_api/names.rs"]
mod names;
#[path = "released_api/paths.rs"]
mod paths;
#[path = "released_api/plan.rs"]
mod plan;
#[path = "released_api/reports.rs"]
mod reports;
#[path = "released_api/run.rs"]
mod run;
#[path = "released_api/suite.rs"]
mod suite;
#[path = "released_api/suite_loading.rs"]
mod suite_loading;
#[path = "released_api/traits.rs"]
mod traits;
#[path = "released_api/v0_2/mod.rs"]
mod v0_2;
#[path = "released_api/v0_3/mod.rs"]
mod v0_3;
#[path = "released_api/v0_4/mod.rs"]
mod v0_4;
#[path = "released_api/v0_5/mod.rs"]
mod v0_5;
#[path = "released_api/verdict.rs"]
mod verdict;
#[path = "released_api/workers.rs"]
mod workers;
