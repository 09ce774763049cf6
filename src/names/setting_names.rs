//! How messages name a setting: by its flag under `try` and `chaos`, or else by its suite key.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SettingNames {
    pub(crate) deadline: &'static str,
    pub(crate) settle: &'static str,
    pub(crate) ignore: &'static str,
    pub(crate) allow: &'static str,
    pub(crate) allow_extra: &'static str,
    pub(crate) tables: &'static str,
    pub(crate) dead_letter_tables: &'static str,
    pub(crate) reset: &'static str,
}

impl SettingNames {
    pub(crate) const KEYS: Self = Self {
        deadline: "`limits.deadline_s`",
        settle: "`settle_s`",
        ignore: "`ignore`",
        allow: "`allow`",
        allow_extra: "`allow_extra`",
        tables: "`tables`",
        dead_letter_tables: "`dead_letter_tables`",
        reset: "`reset`",
    };
    pub(crate) const FLAGS: Self = Self {
        deadline: "`--timeout`",
        settle: "`--settle`",
        ignore: "`--ignore`",
        allow: "`--allow`",
        allow_extra: "`--allow-extra`",
        tables: "`--effects`",
        dead_letter_tables: "`--dlq-table`",
        reset: "`--reset`",
    };

    /// `try` and `chaos` name the property of their suite after themselves.
    pub(crate) fn of_property(property: &str) -> Self {
        if matches!(property, "try" | "chaos") { Self::FLAGS } else { Self::KEYS }
    }
}
