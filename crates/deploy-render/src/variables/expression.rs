//! Expands the expressions of a text. They look like those of Bash, and behave like those of Flux.

use std::collections::BTreeMap;

use glob::Pattern;

const DEPTH_MAX: usize = 16;
const BYTES_MAX: usize = 4 << 20;

/// In Flux, all of these give a default, also `:?` and `:+`.
const DEFAULTS: [&str; 5] = [":=", ":-", ":?", ":+", "="];

/// Longer ones first.
const OPERATORS: [&str; 13] = [
    ":", ",,", ",", "^^", "^", "##", "#", "%%", "%", "//", "/#", "/%", "/",
];

#[derive(Debug)]
pub(super) enum Fault {
    Unset(String),
    Malformed,
    TooLarge,
}

struct Parser<'a> {
    rest: &'a str,
    values: &'a BTreeMap<String, String>,
    /// The first variable of the current expression that has neither a value nor a default.
    unset: Option<&'a str>,
}

pub(super) fn expand(
    text: &str,
    values: &BTreeMap<String, String>,
    keeps_unknown: bool,
) -> Result<String, Fault> {
    let mut parser = Parser {
        rest: text,
        values,
        unset: None,
    };
    let mut output = String::new();
    while let Some(at) = parser.rest.find('$') {
        let (before, written) = parser.rest.split_at(at);
        output += before;
        parser.rest = &written[1..];
        if parser.eat("$") || !parser.eat("{") {
            output.push('$');
            continue;
        }
        let value = parser.expression(0)?;
        match parser.unset.take() {
            None => append(&mut output, &value)?,
            Some(_) if keeps_unknown => output += &written[..written.len() - parser.rest.len()],
            Some(name) => return Err(Fault::Unset(name.to_owned())),
        }
    }
    Ok(output + parser.rest)
}

impl Parser<'_> {
    /// From after `${` to after `}`.
    fn expression(&mut self, depth: usize) -> Result<String, Fault> {
        if depth >= DEPTH_MAX {
            return Err(Fault::TooLarge);
        }
        let is_length = self.eat("#");
        let end = self.rest.find(|c: char| !c.is_alphanumeric() && c != '_');
        let (name, rest) = self
            .rest
            .split_at(end.filter(|end| *end > 0).ok_or(Fault::Malformed)?);
        self.rest = rest;
        let value = self.values.get(name).map(|value| value.replace('\n', ""));
        let mut operators = DEFAULTS.into_iter().chain(OPERATORS);
        let operator = operators
            .find(|operator| !is_length && self.eat(operator))
            .unwrap_or_default();
        if value.is_none() && !DEFAULTS.contains(&operator) {
            self.unset.get_or_insert(name);
        }
        let result = self.apply(operator, value.unwrap_or_default(), depth)?;
        if !self.eat("}") {
            return Err(Fault::Malformed);
        }
        Ok(if is_length {
            result.len().to_string()
        } else {
            result
        })
    }

    /// Reads the operator's arguments.
    fn apply(&mut self, operator: &str, value: String, depth: usize) -> Result<String, Fault> {
        let (first, others) = value.split_at(value.chars().next().map_or(0, char::len_utf8));
        Ok(match operator {
            "" => value,
            "," => first.to_lowercase() + others,
            "^" => first.to_uppercase() + others,
            ",," => value.to_lowercase(),
            "^^" => value.to_uppercase(),
            "#" | "##" | "%" | "%%" => trim(&value, operator, &self.argument("}", false, depth)?).to_owned(),
            ":" => {
                let start = self.argument(":}", false, depth)?;
                let length = self
                    .eat(":")
                    .then(|| self.argument("}", false, depth))
                    .transpose()?;
                substring(&value, &start, length.as_deref()).unwrap_or(value)
            }
            "/" | "//" | "/#" | "/%" => {
                let old = self.argument("/", true, depth)?;
                self.rest = self.rest.trim_start_matches('/');
                replace(value, operator, &old, &self.argument("}", true, depth)?)?
            }
            _ => {
                let default = self.argument("}", false, depth)?;
                if value.is_empty() { default } else { value }
            }
        })
    }

    /// Up to one of the characters `ends`.
    fn argument(&mut self, ends: &str, has_escapes: bool, depth: usize) -> Result<String, Fault> {
        let mut argument = String::new();
        loop {
            let next = self.rest.chars().next().ok_or(Fault::Malformed)?;
            if ends.contains(next) {
                return Ok(argument);
            }
            if let Some(escape) = ["\\/", "\\\\", "$$"]
                .into_iter()
                .find(|escape| has_escapes && self.eat(escape))
            {
                argument += &escape[1..];
            } else if self.eat("${") {
                append(&mut argument, &self.expression(depth + 1)?)?;
            } else {
                argument.push(next);
                self.rest = &self.rest[next.len_utf8()..];
            }
        }
    }

    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}

fn append(text: &mut String, more: &str) -> Result<(), Fault> {
    text.push_str(more);
    if text.len() > BYTES_MAX {
        Err(Fault::TooLarge)
    } else {
        Ok(())
    }
}

/// Removes the shortest or the longest start or end that fits the pattern and is not empty.
fn trim<'a>(value: &'a str, operator: &str, pattern: &str) -> &'a str {
    let Ok(pattern) = Pattern::new(&pattern.replace("[^", "[!")) else {
        return value;
    };
    let cuts = (0..=value.len()).filter_map(|at| value.split_at_checked(at));
    let mut fitting = cuts
        .map(|(start, end)| {
            if operator.starts_with('#') {
                (start, end)
            } else {
                (end, start)
            }
        })
        .filter(|(removed, _)| !removed.is_empty() && pattern.matches(removed));
    let found = if matches!(operator, "#" | "%%") {
        fitting.next()
    } else {
        fitting.next_back()
    };
    found.map_or(value, |(_, kept)| kept)
}

/// In bytes; `None` if an argument is no number.
fn substring(value: &str, start: &str, length: Option<&str>) -> Option<String> {
    let start: isize = start.parse().ok()?;
    let start = usize::try_from(start).unwrap_or(value.len().saturating_add_signed(start));
    let length = length.map_or(Ok(usize::MAX), str::parse).ok()?;
    Some(String::from_utf8_lossy(&Vec::from_iter(value.bytes().skip(start).take(length))).into_owned())
}

fn replace(value: String, operator: &str, old: &str, new: &str) -> Result<String, Fault> {
    Ok(match operator {
        "/" => value.replacen(old, new, 1),
        "//" if value.matches(old).count().saturating_mul(new.len()) > BYTES_MAX => {
            return Err(Fault::TooLarge);
        }
        "//" => value.replace(old, new),
        "/#" if !new.is_empty() && value.starts_with(old) => value.replacen(old, new, 1),
        "/%" if !new.is_empty() && value.ends_with(old) => {
            format!("{}{new}", &value[..value.len() - old.len()])
        }
        _ => value,
    })
}
