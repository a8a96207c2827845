//! Matches the types of a call's arguments against the patterns of `signatures.txt`.

use super::types::Type;
use crate::signatures;

/// The type of a call's result: `dyn` if several overloads fit and disagree. `arguments` begin with the receiver of a method.
pub(super) fn resolve<'a>(name: &str, is_method: bool, arguments: &[&Type<'a>]) -> Result<Type<'a>, String> {
    let candidates = signatures::overloads(name)
        .iter()
        .filter(|one| one.is_method == is_method && one.parameters.len() == arguments.len());
    let results = candidates.filter_map(|overload| {
        let mut bindings = Bindings::default();
        let mut pairs = overload.parameters.iter().zip(arguments);
        let fits = pairs.all(|(pattern, argument)| bindings.accepts(pattern, argument));
        fits.then(|| bindings.instance(overload.result))
    });
    results.reduce(|one, other| one.join(&other)).ok_or_else(|| {
        let mut types: Vec<_> = arguments.iter().map(ToString::to_string).collect();
        let receiver = if is_method {
            types.remove(0) + "."
        } else {
            String::new()
        };
        format!(
            "found no matching overload for '{name}' applied to '{receiver}({})'",
            types.join(", ")
        )
    })
}

/// The types that `A` and `B` stand for.
#[derive(Default)]
struct Bindings<'a>([Type<'a>; 2]);

impl<'a> Bindings<'a> {
    fn accepts(&mut self, pattern: &str, argument: &Type<'a>) -> bool {
        pattern
            .split('=')
            .all(|part| part.split('|').any(|one| self.accepts_one(one, argument)))
    }

    fn accepts_one(&mut self, pattern: &str, argument: &Type<'a>) -> bool {
        match (split(pattern), argument) {
            (("A" | "B", _), _) => {
                let bound = &mut self.0[usize::from(pattern == "B")];
                bound.unify(argument).map(|both| *bound = both).is_some()
            }
            (("map", inner), _) => {
                let (key, value) = inner.split_once('/').unwrap_or_default();
                let (own_key, own_value) = match argument {
                    Type::Map(key, value) => (&**key, &**value),
                    _ if argument.is_unknown() => (argument, argument),
                    _ => return false,
                };
                self.accepts_one(key, own_key) && self.accepts_one(value, own_value)
            }
            (("list", inner), Type::List(own)) | (("optional", inner), Type::Optional(own)) => {
                self.accepts_one(inner, own)
            }
            (("list" | "optional", inner), _) => argument.is_unknown() && self.accepts_one(inner, argument),
            _ => argument.is_unknown() || argument.is(pattern),
        }
    }

    fn instance(&self, pattern: &'static str) -> Type<'a> {
        match split(pattern) {
            ("A" | "B", _) => self.0[usize::from(pattern == "B")].clone(),
            ("dyn", _) => Type::Dyn,
            ("list", inner) => Type::list(self.instance(inner)),
            ("optional", inner) => Type::optional(self.instance(inner)),
            ("map", inner) => {
                let (key, value) = inner.split_once('/').unwrap_or_default();
                Type::map(self.instance(key), self.instance(value))
            }
            _ => Type::Named(pattern),
        }
    }
}

/// A pattern's name, and the text between its angle brackets.
fn split(pattern: &str) -> (&str, &str) {
    let parts = pattern.strip_suffix('>').and_then(|open| open.split_once('<'));
    parts.unwrap_or((pattern, ""))
}
