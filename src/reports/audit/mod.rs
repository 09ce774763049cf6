//! The result of `ackproof audit`: the versions that a repository uses with their known defects,
//! and optionally what has changed since an older version of it.

mod pairs;
mod render;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::ToSpan;
use jiff::civil::Date;
use serde::Serialize;

use crate::defects::change::{self, DefectChange, Effect};
use crate::defects::{self, Exposure, Feature, Harm, Standing};
use crate::names::release::Release;
use crate::suite::definition::deviations::AcceptedDefect;
use crate::verdict::notes::ACCEPTED_MONTHS;

/// Version of the JSON format.
const AUDIT_VERSION: u32 = 1;
const NOTHING_FOUND: &str = "found no version of a broker or client library: name a checkout, a \
    dependency file or a pins file, or pass --pin NAME=VERSION";

/// The versions that one checkout or pin set uses.
#[derive(Debug, Clone, Default)]
pub(crate) struct Inventory {
    pub(crate) uses: Vec<Use>,
    pub(crate) gaps: Vec<Gap>,
}

/// One place that decides a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Use {
    pub(crate) release: Release,
    /// The native library that it ships, if known.
    pub(crate) bundled: Option<Release>,
    /// The file's path, or the option.
    pub(crate) file: String,
    /// The path below its checkout, by which the same file is found in another.
    pub(crate) relative: String,
}

/// A version that could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Gap {
    /// `None` if a whole file is affected.
    pub(crate) product: Option<String>,
    pub(crate) message: String,
}

#[derive(Debug, Serialize)]
pub(crate) struct Audit {
    version: u32,
    pub(crate) verdict: Verdict,
    /// Whether there is an old version, so that only an added loss fails.
    compared: bool,
    components: Vec<Component>,
    gaps: Vec<Gap>,
    /// The expiry date of the entries that the report offers.
    #[serde(skip)]
    suggested_expiry: Date,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Pass,
    Fail,
    Inconclusive,
}

/// One version of a product, or one change of its version.
#[derive(Debug, Serialize)]
struct Component {
    product: String,
    /// `None` if only the old version uses the product here.
    new: Option<Version>,
    old: Option<Version>,
    files: BTreeSet<String>,
    /// Whether any version of the product has a record.
    has_records: bool,
    defects: Vec<Finding>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Version {
    version: String,
    bundled: Option<Release>,
}

/// A defect's record, and how it concerns a component.
#[derive(Debug, Serialize)]
struct Finding {
    id: &'static str,
    title: &'static str,
    /// Worst first.
    harms: Vec<Harm>,
    needs: &'static [Feature],
    hazard: bool,
    inferred: bool,
    workaround: Option<&'static str>,
    source: &'static str,
    /// By product, because the defect can be that of a bundled library.
    seen_in: VersionsByProduct,
    fixed_in: VersionsByProduct,
    standing: Standing,
    old_standing: Option<Standing>,
    /// `None` without a comparison.
    change: Option<Effect>,
    acceptance: Option<Acceptance>,
    /// Whether it is a reason for the verdict `fail`.
    fails: bool,
}

type VersionsByProduct = BTreeMap<String, &'static [String]>;

#[derive(Debug, Serialize)]
struct Acceptance {
    reason: String,
    expires: Date,
    expired: bool,
}

/// The user's accepted defects, and the day against which their expiry dates are compared.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy<'a> {
    pub(crate) accepted: &'a [AcceptedDefect],
    pub(crate) today: Date,
}

impl Audit {
    pub(crate) fn new(new: &Inventory, old: Option<&Inventory>, policy: Policy) -> Self {
        let compared = old.is_some();
        let mut components: Vec<Component> = Vec::new();
        for pair in pairs::pair(new, old.map_or(&[], |old| &old.uses)) {
            let component = Component::new(&pair, compared, policy);
            match components.iter_mut().find(|other| other.has_versions_of(&component)) {
                Some(other) => other.files.extend(component.files),
                None => components.push(component),
            }
        }
        components.sort_by_key(|component| (component.is_unchanged(), component.product.clone()));

        let mut gaps = new.gaps.clone();
        let is_listed = |gap: &Gap| new.gaps.iter().any(|other| other.product == gap.product);
        let old_gaps = old.iter().flat_map(|old| &old.gaps).filter(|gap| !is_listed(gap));
        gaps.extend(old_gaps.map(|gap| Gap {
            product: gap.product.clone(),
            message: format!("the old version: {}", gap.message),
        }));
        if new.uses.is_empty() && new.gaps.is_empty() {
            gaps.push(Gap { product: None, message: NOTHING_FOUND.to_owned() });
        }
        let mut findings = components.iter().flat_map(|component| &component.defects);
        let verdict = if findings.any(|finding| finding.fails) {
            Verdict::Fail
        } else if gaps.is_empty() {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        };
        let suggested_expiry = policy.today.saturating_add(ACCEPTED_MONTHS.months());
        Self { version: AUDIT_VERSION, verdict, compared, components, gaps, suggested_expiry }
    }
}

impl Component {
    fn new(pair: &pairs::Pair, compared: bool, policy: Policy) -> Self {
        let product = pair.latest().release.product.as_str();
        // No new version says anything about the defects of a product that is gone.
        let changes = match pair.new_use() {
            Some(new) => change::between(&exposures(pair.old_use()), &exposures(Some(new))),
            None => Vec::new(),
        };
        let to_finding = |change: &DefectChange| {
            let mut finding = Finding::new(change, product, policy);
            finding.old_standing = pair.old_use().map(|_| change.old);
            finding.change = compared.then(|| change.effect());
            finding
        };
        let version = |used: &Use| Version {
            version: used.release.version.clone(),
            bundled: used.bundled.clone(),
        };
        Self {
            product: product.to_owned(),
            new: pair.new_use().map(version),
            old: pair.old_use().map(version),
            files: BTreeSet::from([pair.latest().file.clone()]),
            has_records: defects::all().iter().any(|defect| defect.versions_of(product).is_some()),
            defects: changes.iter().map(to_finding).collect(),
        }
    }

    fn has_versions_of(&self, other: &Self) -> bool {
        self.product == other.product && self.new == other.new && self.old == other.old
    }

    fn is_unchanged(&self) -> bool {
        self.new == self.old
    }
}

fn exposures(used: Option<&Use>) -> Vec<Exposure> {
    used.map(|used| defects::of_release(&used.release, used.bundled.as_ref())).unwrap_or_default()
}

impl Finding {
    fn new(change: &DefectChange, product: &str, policy: Policy) -> Self {
        let defect = change.defect;
        let mut seen_in = VersionsByProduct::new();
        let mut fixed_in = VersionsByProduct::new();
        for name in [product, defect.product.as_str()] {
            let Some(versions) = defect.versions_of(name) else { continue };
            seen_in.insert(name.to_owned(), versions.seen_in.as_slice());
            fixed_in.insert(name.to_owned(), versions.fixed_in.as_slice());
        }
        seen_in.retain(|_, versions| !versions.is_empty());
        fixed_in.retain(|_, versions| !versions.is_empty());
        let acceptance = policy.acceptance_of(&defect.id);
        let is_accepted = acceptance.as_ref().is_some_and(|acceptance| !acceptance.expired);
        Self {
            id: &defect.id,
            title: &defect.title,
            harms: defect.harms().collect(),
            needs: &defect.needs,
            hazard: defect.hazard,
            inferred: defect.inferred,
            workaround: defect.workaround.as_deref(),
            source: &defect.source,
            seen_in,
            fixed_in,
            standing: change.new,
            old_standing: None,
            change: None,
            acceptance,
            // Without an old version, every defect counts as added.
            fails: change.effect() == Effect::Added && defect.harm == Harm::Loss && !is_accepted,
        }
    }
}

impl Policy<'_> {
    /// The entry that expires last, so that a renewal can be appended to a file.
    fn acceptance_of(&self, id: &str) -> Option<Acceptance> {
        let entries = self.accepted.iter().filter(|entry| entry.id == id);
        let acceptances = entries.filter_map(|entry| {
            let expires: Date = entry.expires.parse().ok()?;
            Some(Acceptance {
                reason: entry.reason.clone(),
                expires,
                expired: expires < self.today,
            })
        });
        acceptances.max_by_key(|acceptance| acceptance.expires)
    }
}
