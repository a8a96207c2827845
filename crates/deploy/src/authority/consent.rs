//! [`Consent`]: whether a command may go beyond the rights of a record's author, and the words of that question.

use std::collections::BTreeSet;

use anyhow::bail;
use skep_client::Context;
use skep_sys::terminal::escape;

const REMEDY: &str = "if you have reviewed them, run the command with --trust-record";
const UNKNOWN_AUTHOR: &str = "The record names no author, as those of skep 1.0 do not, so everybody who may change it counts. \
    A release that you install from its bundle or files is yours.";

/// The user's answer to changes that a record's author could not make.
#[derive(Clone, Copy, Debug, Default)]
pub enum Consent {
    /// Nobody can be asked.
    #[default]
    Refused,
    /// Shows the lines, of which the first is a heading, and returns the answer.
    Ask(fn(&[String]) -> bool),
    /// Given beforehand.
    Given,
}

/// A change that an author could not make.
#[derive(Clone, Debug)]
pub(crate) struct Objection {
    pub authors: Vec<String>,
    pub is_author_unknown: bool,
    pub change: String,
    pub why: String,
}

impl Consent {
    pub(super) fn obtain(self, ctx: &Context, objections: &[Objection], dry_run: bool) -> anyhow::Result<()> {
        let lines = lines(objections);
        match self {
            Self::Given => {}
            _ if dry_run => ctx.warn(format_args!(
                "{}\nThese changes need consent: {REMEDY}",
                lines.join("\n")
            )),
            Self::Ask(ask) if ask(&lines) => {}
            Self::Ask(_) => bail!("these changes were not made"),
            Self::Refused => bail!("{}\nThese changes were not made: {REMEDY}", lines.join("\n")),
        }
        Ok(())
    }
}

/// A heading, and one line for each change. The author has chosen the names in them, so they cannot break a line.
fn lines(objections: &[Objection]) -> Vec<String> {
    let plain = |text: &str| escape(text).replace(char::is_control, " ");
    let authors = BTreeSet::from_iter(objections.iter().flat_map(|one| &one.authors));
    let authors = Vec::from_iter(authors.into_iter().map(|name| plain(name))).join(" or ");
    let mut named = BTreeSet::new();
    let changes = objections.iter().filter(|one| named.insert(&one.change));
    let changes = changes.map(|one| format!("  {}: {}", plain(&one.change), plain(&one.why)));
    let heading =
        format!("the record may be the work of {authors}, and asks for more than its author may do:");
    let is_unknown = objections.iter().any(|one| one.is_author_unknown);
    let cause = is_unknown.then(|| UNKNOWN_AUTHOR.to_owned());
    [heading].into_iter().chain(changes).chain(cause).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_gets_one_line_whatever_its_name() {
        let objection = |author: &str, change: &str| Objection {
            authors: vec![author.to_owned()],
            is_author_unknown: false,
            change: change.to_owned(),
            why: "no".to_owned(),
        };
        let all = [
            objection("bob", "write a"),
            objection("ann", "write a"),
            objection("ann", "write b\nwrite c"),
        ];
        let lines = lines(&all);
        assert!(lines[0].contains("ann or bob"));
        assert_eq!(lines[1], "  write a: no");
        assert_eq!((lines.len(), lines[2].lines().count()), (3, 1));
    }
}
