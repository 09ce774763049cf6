//! An order that a client library requires of its options, such as `a + b <= c`.

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Order {
    /// The options whose sum is bounded.
    pub(crate) terms: Vec<String>,
    pub(crate) bound: String,
    pub(crate) allows_equal: bool,
}

impl Order {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (sum, rest) = text.split_once('<')?;
        let order = Self {
            terms: sum.split('+').map(|name| name.trim().to_owned()).collect(),
            bound: rest.strip_prefix('=').unwrap_or(rest).trim().to_owned(),
            allows_equal: rest.starts_with('='),
        };
        let is_name = |name: &String| !name.is_empty() && !name.contains([' ', '<', '=', '+']);
        let is_valid = order.names().all(is_name);
        is_valid.then_some(order)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.terms.iter().chain([&self.bound])
    }

    /// The sum of the terms, if it breaks the order. The library's defaults are unknown, so an
    /// option that is not set breaks nothing. Neither does a bound of 0, which turns a limit off.
    pub(crate) fn excess(&self, options: &super::Options) -> Option<u64> {
        let value = |name: &String| options.get(name)?.parse::<u64>().ok();
        let bound = value(&self.bound).filter(|bound| *bound > 0)?;
        let sum = self.terms.iter().filter_map(value).fold(0, u64::saturating_add);
        let holds = if self.allows_equal { sum <= bound } else { sum < bound };
        (!holds).then_some(sum)
    }
}
