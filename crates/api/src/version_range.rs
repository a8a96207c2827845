//! [`VersionRange`]: the versions of a chart, as Helm's `--version` selects them.

use std::{cmp::Ordering, str::FromStr};

use semver::Version;

/// Longer ones stand before their prefixes.
const OPERATORS: [&str; 12] = ["!=", ">=", "=>", "<=", "=<", "~>", ">", "<", "=", "~", "^", ""];

/// Alternatives, each of comparisons that all have to hold. The empty text stands for every release.
#[derive(Clone, Debug)]
pub struct VersionRange(Vec<Vec<Comparison>>);

#[derive(Clone, Debug)]
struct Comparison {
    operator: &'static str,
    /// With 0 for the numbers that are not stated.
    base: Version,
    /// How many numbers are stated.
    precision: usize,
}

impl VersionRange {
    /// Reads a chart's version. Helm allows a leading `v`, leading zeros, and fewer than three numbers.
    pub fn version(text: &str) -> Option<Version> {
        let (version, precision) = partial(text)?;
        (text.split(['-', '+']).next()?.split('.').count() == precision).then_some(version)
    }

    /// A prerelease fits only an alternative that names a prerelease.
    pub fn contains(&self, version: &Version) -> bool {
        self.0.iter().any(|all| {
            (version.pre.is_empty() || all.iter().any(|one| !one.base.pre.is_empty()))
                && all.iter().all(|one| one.holds_for(version))
        })
    }
}

impl FromStr for VersionRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = if text.is_empty() { "*" } else { text };
        let alternatives: Option<_> = text.split("||").map(comparisons).collect();
        alternatives
            .map(Self)
            .ok_or_else(|| "must be a version, or a range such as 1.x or `>=1.2, <2`".to_owned())
    }
}

impl Comparison {
    fn holds_for(&self, version: &Version) -> bool {
        let [own, base] = [version, &self.base].map(|one| [one.major, one.minor, one.patch]);
        let by_first = |count: usize| {
            let count = count.min(self.precision);
            own[..count].cmp(&base[..count])
        };
        let exact = version.cmp_precedence(&self.base);
        let stated: Ordering = if self.precision == 3 { exact } else { by_first(3) };
        match self.operator {
            "!=" => stated.is_ne(),
            ">" => stated.is_gt(),
            "<=" | "=<" => stated.is_le(),
            "<" => exact.is_lt(),
            _ if exact.is_lt() => false,
            ">=" | "=>" => true,
            "~" | "~>" => by_first(2).is_eq() || self.precision == 3 && base == [0; 3],
            "^" => by_first(1 + base.iter().take_while(|number| **number == 0).count()).is_eq(),
            _ => stated.is_eq(),
        }
    }
}

fn comparisons(text: &str) -> Option<Vec<Comparison>> {
    let mut all: Vec<Comparison> = Vec::new();
    let mut words = text.split([' ', '\t', ',']).filter(|word| !word.is_empty());
    while let Some(mut word) = words.next() {
        if word == "-" {
            all.last_mut().filter(|lower| lower.operator.is_empty())?.operator = ">=";
            word = "<=";
        }
        let operator = OPERATORS.into_iter().find(|one| word.starts_with(one))?;
        let version = Some(&word[operator.len()..]).filter(|rest| !rest.is_empty());
        let (base, precision) = partial(version.or_else(|| words.next())?)?;
        all.push(Comparison {
            operator,
            base,
            precision,
        });
    }
    (!all.is_empty()).then_some(all)
}

/// A version such as `1.x`, and the count of its numbers before the first wildcard.
fn partial(text: &str) -> Option<(Version, usize)> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let (core, suffix) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let mut numbers = [0_u64; 3];
    let mut precision = 0;
    for (index, part) in core.split('.').enumerate() {
        let slot = numbers.get_mut(index)?;
        if !matches!(part, "x" | "X" | "*") {
            let number = part.parse().ok()?;
            if precision == index {
                *slot = number;
                precision += 1;
            }
        }
    }
    let [major, minor, patch] = numbers;
    Some((
        format!("{major}.{minor}.{patch}{suffix}").parse().ok()?,
        precision,
    ))
}
