//! Files of variables: `.env`, and a service's `env_file`.

use super::{Variables, interpolate, yaml};
use crate::{Location, Report};

/// The syntax of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// With quotes, comments and variables.
    Compose,
    /// The rest of the line.
    Raw,
}

/// Adds the variables of a file to `own`. Values may refer to `outer` variables and to earlier ones.
pub(super) fn read(
    file: &str,
    bytes: &[u8],
    format: Format,
    outer: &Variables,
    own: &mut Variables,
    report: &mut Report,
) -> Option<()> {
    let mut at = Location {
        column: 1,
        ..Location::of_file(file)
    };
    let text = report.keep(&at, yaml::decode(bytes))?;
    let mut lines = text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        at.line = number;
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        report.spend(&at, size_of::<(String, String)>())?;
        let (name, value) = report.keep(&at, assignment(line))?;
        let value = match value {
            None => outer.get(name).cloned(),
            Some(value) if format == Format::Raw => Some(value.to_owned()),
            Some(value) => {
                let template = report.keep(&at, unquote(value, lines.by_ref().map(|(line, _)| line)))?;
                interpolate::text(&template, &at, &[outer, own], report)
            }
        };
        if let Some(value) = value {
            report.spend(&at, value.len())?;
            own.insert(name.to_owned(), value);
        }
    }
    Some(())
}

fn assignment(line: &str) -> Result<(&str, Option<&str>), String> {
    let line = line.strip_prefix("export ").unwrap_or(line);
    let (name, value) = line.split_once(['=', ':']).unzip();
    let name = name.unwrap_or(line).trim();
    if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "_.-[]".contains(c)) {
        return Err("the line sets no variable: write NAME=value, or begin a comment with `#`".to_owned());
    }
    Ok((name, value))
}

/// A value without quotes and comment, with `$$` for literal dollar signs. Quoted values may continue on `more` lines.
fn unquote<'a>(value: &str, more: impl Iterator<Item = &'a str>) -> Result<String, String> {
    let mut first = value.trim_start().chars();
    let Some(quote @ ('"' | '\'')) = first.next() else {
        let end = [" #", "\t#"]
            .into_iter()
            .filter_map(|comment| value.find(comment))
            .min();
        return Ok(value[..end.unwrap_or(value.len())].trim().to_owned());
    };
    let mut chars = first
        .chain(more.flat_map(|line| "\n".chars().chain(line.chars())))
        .peekable();
    let mut out = String::new();
    while let Some(c) = chars.next() {
        match c {
            _ if c == quote => return Ok(out),
            '$' if quote == '\'' => out.push_str("$$"),
            '\\' => match chars.next_if(|next| *next == quote || quote == '"' && "nrt$\\".contains(*next)) {
                Some('n') => out.push('\n'),
                Some('r') => out.push('\r'),
                Some('t') => out.push('\t'),
                Some('$') => out.push_str("$$"),
                escaped => out.push(escaped.unwrap_or(c)),
            },
            _ => out.push(c),
        }
    }
    Err(format!("the quote is not closed: add {quote}"))
}
