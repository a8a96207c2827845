//! Variables in values: `$V`, `${V}`, `${V:-default}`, `${V:?error}`, `${V:+replacement}`, and `$$` for a dollar sign.

use super::Variables;
use crate::{
    Location, Report,
    node::{Node, Value},
};

const NESTING_MAX: usize = 16;

/// Replaces the variables in all values of a tree.
pub(super) fn tree(node: &mut Node, variables: &Variables, report: &mut Report) {
    match &mut node.value {
        Value::Text(value) => *value = text(value, &node.at, &[variables], report).unwrap_or_default(),
        Value::List(items) => items.iter_mut().for_each(|item| tree(item, variables, report)),
        Value::Map(map) => map.values_mut().for_each(|item| tree(item, variables, report)),
        _ => {}
    }
}

/// Replaces the variables in a text. The first scope that has a variable wins.
pub(super) fn text(text: &str, at: &Location, scopes: &[&Variables], report: &mut Report) -> Option<String> {
    let mut expansion = Expansion {
        at,
        scopes,
        report,
        out: String::new(),
    };
    expansion.text(text, 0)?;
    Some(expansion.out)
}

struct Expansion<'a> {
    at: &'a Location,
    scopes: &'a [&'a Variables],
    report: &'a mut Report,
    out: String,
}

impl Expansion<'_> {
    fn text(&mut self, mut rest: &str, depth: usize) -> Option<()> {
        if depth > NESTING_MAX {
            return self.fail(&format!(
                "variables are nested deeper than the limit of {NESTING_MAX} levels"
            ));
        }
        while let Some((before, after)) = rest.split_once('$') {
            self.out.push_str(before);
            let (name, tail) = split_name(after);
            rest = if let Some(inside) = after.strip_prefix('{') {
                let Some(end) = closing_brace(inside) else {
                    return self.fail("`${` is not closed: add `}`, or write `$$` for a dollar sign");
                };
                self.variable(&inside[..end], depth)?;
                &inside[end + 1..]
            } else if name.is_empty() {
                self.out.push('$');
                after.strip_prefix('$').unwrap_or(after)
            } else {
                self.variable(name, depth)?;
                tail
            };
        }
        self.out.push_str(rest);
        Some(())
    }

    fn variable(&mut self, expression: &str, depth: usize) -> Option<()> {
        let (name, modifier) = split_name(expression);
        let value = self.scopes.iter().find_map(|scope| scope.get(name));
        let value = value.filter(|value| !(modifier.starts_with(':') && value.is_empty()));
        let mut argument = modifier.strip_prefix(':').unwrap_or(modifier).chars();
        let operator = argument.next();
        if name.is_empty() || !(modifier.is_empty() || matches!(operator, Some('-' | '+' | '?'))) {
            return self.fail(&format!("`${{{expression}}}` is invalid: write ${{NAME}} or ${{NAME:-default}}, or `$$` for a dollar sign"));
        }
        match (operator, value) {
            (Some('-'), None) | (Some('+'), Some(_)) => self.text(argument.as_str(), depth + 1)?,
            (Some('+'), None) => {}
            (Some(_), None) => {
                let why = Some(argument.as_str()).filter(|why| !why.is_empty()).unwrap_or("set it in the environment or in .env");
                self.fail(&format!("the variable {name} is required: {why}"))?;
            }
            (None, None) => self.report.warn(self.at, format!("the variable {name} is not set, and is taken as empty: set it in .env, or write `$$` for a dollar sign")),
            (_, Some(value)) => {
                self.report.spend(self.at, value.len())?;
                self.out.push_str(value);
            }
        }
        Some(())
    }

    fn fail(&mut self, message: &str) -> Option<()> {
        self.report.error(self.at, message);
        None
    }
}

/// The name of a variable at the start of a text, and the rest.
fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return ("", text);
    }
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    text.split_at(end.unwrap_or(text.len()))
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    text.bytes().position(|byte| {
        open += i32::from(byte == b'{') - i32::from(byte == b'}');
        open == 0
    })
}
