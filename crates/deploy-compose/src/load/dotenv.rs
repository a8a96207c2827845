//! Files of variables: `.env`, and a service's `env_file` and `label_file`.

use super::{Source, Variables, interpolate, yaml};
use crate::{Location, Report};

const NO_VARIABLE: &str = "the line sets no variable: write NAME=value, or begin a comment with `#`";

/// The syntax of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// With quotes, comments and variables.
    Compose,
    /// The rest of the line.
    Raw,
}

/// The variables of a file. Values may refer to `outer` variables, else to those of earlier lines, else to those of `earlier` files.
pub(super) fn read(
    source: &Source,
    format: Format,
    outer: &[&Variables],
    earlier: &Variables,
    report: &mut Report,
) -> Option<Variables> {
    let mut at = Location::of_file(&source.name);
    let text = report.keep(&at, yaml::decode(&source.content))?;
    let mut rest = text.as_str();
    let mut own = Variables::new();
    (at.line, at.column) = (1, 1);
    while !rest.is_empty() {
        let (statement, after) = report.keep(&at, statement(rest, format))?;
        let scopes = [outer, &[&own, earlier]].concat();
        let variable = match statement {
            Statement::Blank => None,
            Statement::Inherited(name) => Some(name).zip(scopes.iter().find_map(|it| it.get(name)).cloned()),
            Statement::Set(name, template) => {
                Some(name).zip(interpolate::text(&template, &at, &scopes, report))
            }
        };
        if let Some((name, value)) = variable {
            report.spend(&at, size_of::<(String, String)>() + value.len())?;
            own.insert(name.to_owned(), value);
        }
        at.line += rest[..rest.len() - after.len()].matches('\n').count();
        rest = after;
    }
    Some(own)
}

enum Statement<'a> {
    Blank,
    /// A name alone.
    Inherited(&'a str),
    /// A name and a value, with `$$` for literal dollar signs.
    Set(&'a str, String),
}

/// The first statement of a text, and the rest.
fn statement(text: &str, format: Format) -> Result<(Statement<'_>, &str), String> {
    let text = text.trim_start_matches(is_blank);
    if text.is_empty() || text.starts_with(['#', '\n']) {
        return Ok((Statement::Blank, line(text).1));
    }
    if format == Format::Raw {
        let (line, rest) = line(text);
        let (name, value) = line.split_once('=').unzip();
        let name = name.unwrap_or(line).trim_end();
        if name.is_empty() || name.contains(is_blank) {
            return Err(NO_VARIABLE.to_owned());
        }
        let set = value.map(|value| Statement::Set(name, value.replace('$', "$$")));
        return Ok((set.unwrap_or(Statement::Inherited(name)), rest));
    }
    let (name, after) = name(text).ok_or(NO_VARIABLE)?;
    let Some(value) = after.strip_prefix(['=', ':']) else {
        return Ok((Statement::Inherited(name), after));
    };
    let (value, rest) = self::value(value.trim_start_matches(is_blank))?;
    Ok((Statement::Set(name, value), rest))
}

/// The name at the start of a statement, and the rest.
fn name(text: &str) -> Option<(&str, &str)> {
    let exported = text
        .strip_prefix("export")
        .filter(|rest| rest.starts_with(is_blank));
    let text = exported.unwrap_or(text);
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim();
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "_.-[]".contains(c));
    is_name.then_some((name, rest))
}

/// A value without quotes and comment, and the rest. Quoted values may have several lines.
fn value(text: &str) -> Result<(String, &str), String> {
    let mut chars = text.chars();
    let Some(quote @ ('"' | '\'')) = chars.next() else {
        let (line, rest) = line(text);
        let value = line.split_once(" #").map_or(line, |(value, _)| value);
        return Ok((value.trim_end().to_owned(), rest));
    };
    let mut out = String::new();
    while let Some(c) = chars.next() {
        match c {
            _ if c == quote => {
                let value = if quote == '"' { out } else { out.replace('$', "$$") };
                // Another statement may follow on the same line; anything else there is skipped.
                let rest = chars.as_str();
                let follows = name(rest.trim_start_matches(is_blank)).is_some();
                return Ok((value, if follows { rest } else { line(rest).1 }));
            }
            '\\' => match chars.next() {
                Some(next) if next == quote => out.push(quote),
                Some(next) if quote == '"' => chars = unescape(next, chars.as_str(), &mut out).chars(),
                next => out.extend(['\\'].into_iter().chain(next)),
            },
            _ => out.push(c),
        }
    }
    Err(format!("the quote is not closed: add {quote}"))
}

/// Appends what a backslash and `letter` stand for in double quotes, and returns the rest.
fn unescape<'a>(letter: char, rest: &'a str, out: &mut String) -> &'a str {
    let octal = rest
        .get(..3)
        .and_then(|digits| u8::from_str_radix(digits, 8).ok());
    match (letter, octal) {
        ('0', Some(code)) => {
            out.push(code.into());
            return &rest[3..];
        }
        ('0' | '\\', _) => out.push('\\'),
        ('a', _) => out.push('\x07'),
        ('b', _) => out.push('\x08'),
        ('f', _) => out.push('\x0c'),
        ('n', _) => out.push('\n'),
        ('r', _) => out.push('\r'),
        ('t', _) => out.push('\t'),
        ('v', _) => out.push('\x0b'),
        ('$', _) => out.push_str("$$"),
        _ => out.extend(['\\', letter]),
    }
    rest
}

fn line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() && c != '\n'
}
