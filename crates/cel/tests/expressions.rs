//! Limits of parsing, checking and evaluation. `tests/beside/expressions.yaml` compares the values of expressions with Kubernetes'.

use serde_json::{Value, json};
use skep_api::{ValidatingAdmissionPolicySpec, Variable};
use skep_cel::{CompileError, Program, Scope, check, rules};

fn holds(source: &str, value: &Value) -> Result<bool, String> {
    let program = Program::compile(source, &["self"]).map_err(|error| error.to_string())?;
    let mut scope = Scope::default();
    scope.set("self", value);
    scope.holds(&program)
}

#[test]
fn work_and_memory_end_at_the_budget() {
    let value = json!({ "list": vec![1; 5000], "text": "a".repeat(200_000) });
    let doubled = (0..40).fold("self.text".to_owned(), |inner, _| {
        format!("[{inner}].map(a, a + a)[0]")
    });
    for source in [
        "self.list.all(a, self.list.all(b, self.list.all(c, true)))",
        "self.list.exists(a, self.list.exists(b, false)) || true",
        "self.list.map(a, self.text + self.text).size() > 0",
        "self.text.replace('a', self.text) != ''",
        "self.list.map(a, 'a').join(self.text) != ''",
        "self.text.matches(self.text)",
        "self.text.findAll('a.*b|a').size() > 0",
        "lists.range(9223372036854775807).size() > 0",
        "lists.range(200000).sort().size() > 0",
        "self.list.transformMapEntry(index, a, {index: a}).size() > 0",
        &format!("{doubled} != ''"),
    ] {
        let outcome = holds(source, &value);
        let is_refused = |why: &String| why.contains("cost limit") || why.contains("compilation failed");
        assert!(
            outcome.as_ref().is_err_and(is_refused),
            "{source:.80}: {outcome:?}"
        );
    }
    assert_eq!(
        holds("self.list.map(a, a + 1).filter(a, a == 2).size() == 5000", &value),
        Ok(true)
    );
}

#[test]
fn no_expression_exhausts_the_stack() {
    for link in ["(", "[", "!", "1+", "1 in ", "true?1:", "self.", "self.size()."] {
        for count in [16, 48, 1000, 2040, 4090, 100_000] {
            let source = link.repeat(count) + "1";
            assert_ne!(holds(&source, &Value::Null), Ok(true), "{link} {count}");
        }
    }
    assert_eq!(holds(&("1+".repeat(120) + "1 == 121"), &Value::Null), Ok(true));
}

#[test]
fn unknown_variables_and_functions_are_named() {
    let fault = |source| Program::compile(source, &["self"]).err();
    assert!(matches!(fault("other > 1"), Some(CompileError::Invalid(why)) if why.contains("'other'")));
    assert!(matches!(
        fault("self.all(a, true) && a"),
        Some(CompileError::Invalid(_))
    ));
    assert!(
        matches!(fault("math.sqrt(self) > 1.0"), Some(CompileError::Invalid(why)) if why.contains("'math.sqrt'"))
    );
    assert_eq!(fault("self.all(ip, ip.size() > 0)"), None);
}

#[test]
fn a_new_rule_spares_the_values_that_stay() {
    let small = json!({ "type": "integer", "x-kubernetes-validations": [{ "rule": "self < 5" }] });
    let schema = json!({ "properties": { "a": small, "b": small } });
    let errors = rules::violations(
        &schema,
        &json!({ "a": 7, "b": 8 }),
        Some(&json!({ "a": 7, "b": 7 })),
    );
    assert_eq!(
        Vec::from_iter(errors.iter().map(ToString::to_string)),
        ["b: failed rule: self < 5"]
    );
}

#[test]
fn a_list_without_a_total_order_is_not_sorted() {
    for list in ["[1, 'a']", "[1.0, 0.0 / 0.0]", "[self, self]"] {
        assert!(
            holds(&format!("{list}.sort() != []"), &json!({})).is_err(),
            "{list}"
        );
    }
}

#[test]
fn types_that_double_or_nest_without_end_are_checked() {
    let doubling = std::iter::repeat_n("{variables.a: [variables.a]}".to_owned(), 5000);
    let sources = ["1+".repeat(120) + "1"]
        .into_iter()
        .chain(doubling)
        .chain(["variables.a + 1".to_owned()]);
    let faults = check::type_faults(&policy(sources), None, None);
    let fields = Vec::from_iter(faults.iter().map(|fault| fault.error.field.as_str()));
    assert_eq!(fields, ["spec.variables[5001].expression"]);
}

#[test]
fn a_value_that_shares_its_parts_is_written_only_within_the_budget() {
    let program = Program::compile(&format!("[1]{}", ".map(a, [a, a, a, a])".repeat(20)), &[]).unwrap();
    assert!(
        Scope::default()
            .json(&program)
            .unwrap_err()
            .contains("cost limit")
    );
}

/// Each variable has the name `a`, and hides the one before.
fn policy(variables: impl IntoIterator<Item = String>) -> ValidatingAdmissionPolicySpec {
    let variable = |expression| Variable {
        name: "a".to_owned(),
        expression,
    };
    ValidatingAdmissionPolicySpec {
        variables: variables.into_iter().map(variable).collect(),
        ..Default::default()
    }
}
