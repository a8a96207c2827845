//! The named syntaxes of the library `format`.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::{Timestamp, civil::Date};
use skep_api::names;

use crate::{
    Result, Scope, signatures,
    url::Url,
    value::Val::{self, Format, Text},
};

pub(super) fn call<'a>(_: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    Ok(Some(match (name, arguments) {
        ("validate", [Format(syntax), Text(text)]) => {
            Val::optional(problem(syntax, text).map(|problem| Val::list([Val::text(problem)])))
        }
        ("format.named", [Text(syntax)]) => {
            let mut overloads = signatures::overloads(&format!("format.{syntax}")).iter();
            let exists = overloads.any(|one| one.result == "format");
            Val::optional(exists.then(|| Format((&**syntax).into())))
        }
        (_, []) => return Ok(name.strip_prefix("format.").map(|syntax| Format(syntax.into()))),
        _ => return Ok(None),
    }))
}

fn problem(syntax: &str, text: &str) -> Option<String> {
    if let Some(syntax) = syntax.strip_suffix("Prefix") {
        // A prefix may end with a dash.
        let start = text.strip_suffix('-').filter(|start| !start.is_empty());
        return problem(
            syntax,
            &start.map_or_else(|| text.to_owned(), |start| format!("{start}a")),
        );
    }
    let unless = |fits: bool, expected: &str| (!fits).then(|| format!("must be {expected}"));
    match syntax {
        "dns1035Label" => names::dns_label(text).or_else(|| {
            unless(
                text.starts_with(char::is_alphabetic),
                "a name that starts with a letter",
            )
        }),
        "dns1123Label" => names::dns_label(text),
        "dns1123Subdomain" => names::dns_subdomain(text),
        "labelValue" => names::label_value(text),
        "uri" => unless(Url::parse(text).is_some(), "an absolute URL or path"),
        "uuid" => {
            let digits = text.replace('-', "");
            unless(
                digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()),
                "a UUID",
            )
        }
        "byte" => unless(STANDARD.decode(text).is_ok(), "base64"),
        "date" => unless(
            text.len() == 10 && text.parse::<Date>().is_ok(),
            "a date such as 2026-01-31",
        ),
        "datetime" => unless(
            text.parse::<Timestamp>().is_ok(),
            "a time such as 2026-01-31T12:00:00Z",
        ),
        _ => names::qualified_name(text),
    }
}
