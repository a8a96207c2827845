//! `$(VAR)` in commands, arguments and variables, by Kubernetes' rules, within the limits of `execve`.

use std::collections::BTreeMap;

/// The longest argument or `NAME=value` that `execve` takes (`MAX_ARG_STRLEN`, without the final zero).
pub(super) const STRING_BYTES_MAX: usize = (128 << 10) - 1;

/// The most that `execve` takes of all strings together, with any size of stack.
const TOTAL_BYTES_MAX: usize = 6 << 20;

/// The pointer to a string, and its final zero.
const OVERHEAD_BYTES: usize = 9;

/// A text, or all texts together, exceed what a process can be started with.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooLarge {
    /// This field or variable alone.
    #[error("{0} is longer than the 128 KiB that the kernel takes: shorten it, or mount the value as a file")]
    One(String),
    /// The sum of the strings up to this field or variable.
    #[error(
        "with {0}, variables and arguments exceed the 6 MiB that the kernel takes: mount large values as files"
    )]
    All(String),
}

/// Counts the bytes of all strings of a process.
#[derive(Default)]
pub(super) struct Budget(usize);

impl Budget {
    /// Counts a string; `field` names it in the error.
    pub(super) fn charge(&mut self, bytes: usize, field: impl FnOnce() -> String) -> Result<(), TooLarge> {
        self.0 += bytes + OVERHEAD_BYTES;
        if self.0 > TOTAL_BYTES_MAX {
            return Err(TooLarge::All(field()));
        }
        Ok(())
    }

    /// Expands a text, and counts the result.
    pub(super) fn expand<'a>(
        &mut self,
        text: &str,
        lookup: impl Fn(&str) -> Option<&'a str>,
        field: impl Fn() -> String,
    ) -> Result<String, TooLarge> {
        let expanded = expand(text, lookup).ok_or_else(|| TooLarge::One(field()))?;
        self.charge(expanded.len(), field).map(|()| expanded)
    }
}

/// Values by name; of two with one name, the later wins.
pub(super) fn index(env: &[(String, String)]) -> BTreeMap<&str, &str> {
    env.iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect()
}

/// Replaces each `$(VAR)` that `lookup` knows; others stay as they are. `$$` stands for `$`, so `$$(VAR)` is never
/// replaced. `None` as soon as the result exceeds [`STRING_BYTES_MAX`].
pub(super) fn expand<'a>(text: &str, lookup: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
    let mut out = String::new();
    let mut push = |part: &str| (out.len() + part.len() <= STRING_BYTES_MAX).then(|| out.push_str(part));
    // Searching the rest for each `$(` that is never closed would be quadratic.
    let unclosed = text.len() - text.rfind(')').map_or(0, |at| at + 1);
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        push(&rest[..at])?;
        let after = &rest[at + 1..];
        let opened = after.strip_prefix('(').filter(|tail| tail.len() > unclosed);
        if let Some(tail) = after.strip_prefix('$') {
            push("$")?;
            rest = tail;
        } else if let Some((name, tail)) = opened.and_then(|tail| tail.split_once(')')) {
            push(lookup(name).unwrap_or(&rest[at..rest.len() - tail.len()]))?;
            rest = tail;
        } else {
            push("$")?;
            rest = after;
        }
    }
    push(rest)?;
    Some(out)
}
