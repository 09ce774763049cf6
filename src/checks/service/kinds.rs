//! Declares the kinds of risks and warnings, so that none can lack a name or be left out of a list.

/// Generates an enum, its `ALL` and its `name` from one list.
macro_rules! kinds {
    (
        $(#[$($attribute:tt)+])*
        enum $kind:ident { $($(#[$($about:tt)+])* $variant:ident => $name:literal,)+ }
    ) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        $(#[$($attribute)+])*
        pub(crate) enum $kind {
            $($(#[$($about)+])* $variant,)+
        }

        impl $kind {
            pub(crate) const ALL: [Self; [$($name),+].len()] = [$(Self::$variant),+];

            /// Its name on the command line and in reports.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }
        }
    };
}

pub(super) use kinds;
