//! Strings and regular expressions. Positions count characters.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use regex_lite::{Regex, RegexBuilder};

use super::shown;
use crate::{
    Result, Scope,
    operators::double,
    value::Val::{self, Bool, Bytes, Int, List, Text},
};

const PATTERN_BYTES_MAX: usize = 1 << 20;
const PRECISION_MAX: usize = 100;

pub(super) fn call<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    Ok(Some(match (name, arguments) {
        ("contains", [Text(text), Text(part)]) => Bool(text.contains(&**part)),
        ("startsWith", [Text(text), Text(part)]) => Bool(text.starts_with(&**part)),
        ("endsWith", [Text(text), Text(part)]) => Bool(text.ends_with(&**part)),
        ("lowerAscii", [Text(text)]) => Val::text(text.to_ascii_lowercase()),
        ("upperAscii", [Text(text)]) => Val::text(text.to_ascii_uppercase()),
        ("trim", [Text(text)]) => Val::text(text.trim()),
        ("strings.quote", [Text(text)]) => Val::text(format!("{text:?}")),
        ("jsonpatch.escapeKey", [Text(text)]) => Val::text(text.replace('~', "~0").replace('/', "~1")),
        ("charAt", [Text(text), Int(at)]) => {
            Val::text(String::from_iter(text[offset(text, *at)?..].chars().next()))
        }
        ("substring", [Text(text), Int(from)]) => Val::text(&text[offset(text, *from)?..]),
        ("substring", [Text(text), Int(from), Int(to)]) => Val::text(
            text.get(offset(text, *from)?..offset(text, *to)?)
                .ok_or("invalid substring range")?,
        ),
        ("indexOf", [Text(text), Text(part)]) => position(text, text.find(&**part)),
        ("indexOf", [Text(text), Text(part), Int(from)]) => {
            let from = offset(text, *from)?;
            position(text, text[from..].find(&**part).map(|at| from + at))
        }
        ("lastIndexOf", [Text(text), Text(part)]) => position(text, text.rfind(&**part)),
        ("lastIndexOf", [Text(text), Text(part), Int(last)]) => {
            let end = offset(text, *last)? + part.len();
            let end = (0..=end)
                .rfind(|at| text.is_char_boundary(*at))
                .unwrap_or_default();
            position(text, text[..end].rfind(&**part))
        }
        ("replace", [Text(text), Text(old), Text(new), most @ ..]) => {
            scope.charge(text.matches(&**old).count().saturating_mul(new.len()) / 10)?;
            Val::text(text.replacen(&**old, new, limit(most)))
        }
        ("split", [Text(text), Text(separator), most @ ..]) => {
            scope.charge(text.matches(&**separator).count())?;
            match &**separator {
                "" => Val::list(text.chars().map(Val::text)),
                separator => Val::list(text.splitn(limit(most), separator).map(Val::text)),
            }
        }
        ("join", [List(items, _)]) => join(scope, items, "")?,
        ("join", [List(items, _), Text(separator)]) => join(scope, items, separator)?,
        ("matches", [Text(text), Text(pattern)]) => Bool(regex(scope, pattern, text)?.is_match(text)),
        ("find", [Text(text), Text(pattern)]) => Val::text(
            regex(scope, pattern, text)?
                .find(text)
                .map_or("", |found| found.as_str()),
        ),
        ("findAll", [Text(text), Text(pattern), most @ ..]) => {
            let mut all = Vec::new();
            for found in regex(scope, pattern, text)?.find_iter(text).take(limit(most)) {
                // Each search may read to the end of the text.
                scope.charge(1 + (text.len() - found.end()) / 10)?;
                all.push(Val::text(found.as_str()));
            }
            Val::list(all)
        }
        ("format", [Text(template), List(items, _)]) => Val::text(format(scope, template, items)?),
        ("base64.encode", [Bytes(bytes)]) => Val::text(STANDARD.encode(bytes)),
        ("base64.decode", [Text(text)]) => Bytes(
            STANDARD
                .decode(&**text)
                .map_err(|error| error.to_string())?
                .into(),
        ),
        _ => return Ok(None),
    }))
}

/// An optional last argument; a negative one is no limit.
fn limit(arguments: &[Val<'_>]) -> usize {
    match arguments {
        [Int(most)] => usize::try_from(*most).unwrap_or(usize::MAX),
        _ => usize::MAX,
    }
}

fn offset(text: &str, position: i64) -> Result<usize> {
    let mut offsets = text.char_indices().map(|(at, _)| at).chain([text.len()]);
    let found = usize::try_from(position)
        .ok()
        .and_then(|position| offsets.nth(position));
    found.ok_or_else(|| format!("index out of range: {position}"))
}

fn position<'a>(text: &str, offset: Option<usize>) -> Val<'a> {
    offset.map_or(Int(-1), |offset| Val::count(text[..offset].chars().count()))
}

fn regex(scope: &mut Scope<'_>, pattern: &str, text: &str) -> Result<Regex> {
    scope.charge((1 + pattern.len() / 4).saturating_mul(2 + text.len() / 10))?;
    compiled_regex(pattern)
}

pub(crate) fn compiled_regex(pattern: &str) -> Result<Regex> {
    let regex = RegexBuilder::new(pattern).size_limit(PATTERN_BYTES_MAX).build();
    regex.map_err(|error| format!("error parsing regexp: {error}"))
}

fn join<'a>(scope: &mut Scope<'a>, items: &[Val<'a>], separator: &str) -> Result<Val<'a>> {
    let mut parts = Vec::with_capacity(items.len());
    for item in items {
        let Text(text) = item else {
            return Err(format!("no such overload: join of {}", item.type_name()));
        };
        scope.charge((text.len() + separator.len()) / 10)?;
        parts.push(&**text);
    }
    Ok(Val::text(parts.join(separator)))
}

/// The verbs `%s`, `%d`, `%b`, `%o`, `%x` and `%X`, and with an optional precision `%f` and `%e`.
fn format<'a>(scope: &mut Scope<'a>, mut template: &str, items: &[Val<'a>]) -> Result<String> {
    let mut text = String::new();
    let mut items = items.iter();
    while let Some((before, after)) = template.split_once('%') {
        text.push_str(before);
        let rest = after.trim_start_matches(|c: char| c == '.' || c.is_ascii_digit());
        let precision = after[..after.len() - rest.len()]
            .trim_start_matches('.')
            .parse()
            .unwrap_or(6)
            .min(PRECISION_MAX);
        let mut letters = rest.chars();
        let mut next = || items.next().ok_or("format has too few arguments");
        match letters.next() {
            Some('%') => text.push('%'),
            Some('s' | 'd') => show(scope, next()?, &mut text)?,
            Some('f') => text.push_str(&format!(
                "{:.precision$}",
                double(next()?).ok_or("%f needs a number")?
            )),
            Some('e') => text.push_str(&scientific(
                double(next()?).ok_or("%e needs a number")?,
                precision,
            )),
            Some(verb @ ('b' | 'o' | 'x' | 'X')) => {
                let value = next()?;
                scope.charge(2 * value.weight())?;
                text.push_str(
                    &digits(verb, value)
                        .ok_or_else(|| format!("%{verb} cannot format {}", value.type_name()))?,
                );
            }
            other => return Err(format!("unrecognized formatting clause {other:?}")),
        }
        template = letters.as_str();
    }
    Ok(text + template)
}

fn show<'a>(scope: &mut Scope<'a>, value: &Val<'a>, text: &mut String) -> Result<()> {
    scope.charge(1 + value.weight())?;
    if let Some(plain) = shown(value) {
        text.push_str(&plain);
        return Ok(());
    }
    let is_list = matches!(value, List(..));
    text.push(if is_list { '[' } else { '{' });
    for (index, (key, item)) in scope.pairs(value)?.iter().enumerate() {
        text.push_str(if index == 0 { "" } else { ", " });
        if !is_list {
            show_element(scope, key, text)?;
            text.push(':');
        }
        show_element(scope, item, text)?;
    }
    text.push(if is_list { ']' } else { '}' });
    Ok(())
}

fn show_element<'a>(scope: &mut Scope<'a>, value: &Val<'a>, text: &mut String) -> Result<()> {
    let literal = match value {
        Text(inner) => format!("{inner:?}"),
        Val::Double(number) => format!("{number:.6}"),
        _ => return show(scope, value, text),
    };
    text.push_str(&literal);
    scope.charge(1 + literal.len() / 10)
}

fn scientific(number: f64, precision: usize) -> String {
    let text = format!("{number:.precision$e}");
    match text.split_once('e') {
        Some((digits, exponent)) => format!("{digits}e{:+03}", exponent.parse::<i32>().unwrap_or_default()),
        None => text,
    }
}

fn digits(verb: char, value: &Val<'_>) -> Option<String> {
    let hex = |bytes: &[u8]| Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).concat();
    let whole = |number: u64| match verb {
        'b' => format!("{number:b}"),
        'o' => format!("{number:o}"),
        _ => format!("{number:x}"),
    };
    let text = match (verb, value) {
        (_, Int(number @ ..0)) => format!("-{}", whole(number.unsigned_abs())),
        (_, Int(number)) => whole(number.unsigned_abs()),
        (_, Val::Uint(number)) => whole(*number),
        ('b', Bool(flag)) => whole(u64::from(*flag)),
        ('x' | 'X', Text(text)) => hex(text.as_bytes()),
        ('x' | 'X', Bytes(bytes)) => hex(bytes),
        _ => return None,
    };
    Some(if verb == 'X' {
        text.to_ascii_uppercase()
    } else {
        text
    })
}
