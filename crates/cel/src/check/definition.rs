//! Checks the rules of a definition against its schemas.

use serde_json::Value;
use skep_api::{CustomResourceDefinition, Reason};

use super::{
    checker::Checker,
    cost::{Estimate, occurrences_max},
    fault::Fault,
    types::Type,
};
use crate::{Program, rules};

/// Kubernetes' limits of the estimated cost: for all runs of one expression, and for a schema.
const EXPRESSION_COST_MAX: u64 = 10_000_000;
const SCHEMA_COST_MAX: u64 = 100_000_000;

pub(super) fn faults(definition: &CustomResourceDefinition) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (index, version) in definition.spec.versions.iter().enumerate() {
        let path = format!("spec.versions[{index}].schema.openAPIV3Schema");
        let mut walk = Walk::default();
        let schema = version.schema_once();
        let root = Node {
            schema: &schema,
            is_root: true,
            occurrences: Some(1),
            has_old_value: true,
        };
        walk.node(root, &path);
        if walk.faults.is_empty() && walk.cost > SCHEMA_COST_MAX {
            faults.push(too_expensive(
                path,
                "",
                "cost of all rules",
                walk.cost,
                SCHEMA_COST_MAX,
            ));
        }
        faults.append(&mut walk.faults);
    }
    faults
}

/// A part of a schema.
#[derive(Clone, Copy)]
struct Node<'a> {
    schema: &'a Value,
    is_root: bool,
    /// How often an object can have it; `None` within a list or map without a bound.
    occurrences: Option<u64>,
    /// False within a list whose items have no keys.
    has_old_value: bool,
}

#[derive(Default)]
struct Walk {
    faults: Vec<Fault>,
    cost: u64,
}

impl Walk {
    fn node(&mut self, node: Node<'_>, path: &str) {
        let schema = node.schema;
        for (index, rule) in rules::of(schema).iter().enumerate() {
            self.rule(rule, node, &format!("{path}.{}[{index}]", rules::KEYWORD));
        }
        let node = Node {
            is_root: false,
            ..node
        };
        for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
            self.node(Node { schema, ..node }, &format!("{path}.properties[{name}]"));
        }
        for (keyword, bound, has_keys) in [
            ("items", "maxItems", schema["x-kubernetes-list-type"] == "map"),
            ("additionalProperties", "maxProperties", true),
        ] {
            if let Some(inner) = schema.get(keyword) {
                let bounds = node.occurrences.zip(schema[bound].as_u64());
                let inner = Node {
                    schema: inner,
                    occurrences: bounds.map(|(outer, own)| outer.saturating_mul(own)),
                    has_old_value: node.has_old_value && has_keys,
                    ..node
                };
                self.node(inner, &format!("{path}.{keyword}"));
            }
        }
    }

    fn rule(&mut self, rule: &Value, node: Node<'_>, path: &str) {
        let is_optional = rule["optionalOldSelf"] == true;
        let mut checker = node.checker(is_optional);
        let runs = node.occurrences.unwrap_or_else(|| occurrences_max(node.schema));
        let source = rule["rule"].as_str().unwrap_or_default();
        let program = self.expression(&mut checker, source, Type::BOOL, runs, format!("{path}.rule"));
        let message = rule["messageExpression"].as_str().unwrap_or_default();
        self.expression(
            &mut checker,
            message,
            Type::STRING,
            1,
            format!("{path}.messageExpression"),
        );
        let (field, reason, problem) = match program.map(|program| program.uses("oldSelf")) {
            _ if source.is_empty() => ("rule", Reason::Required, "is missing"),
            Some(true) if !node.has_old_value => (
                "rule",
                Reason::Invalid,
                "oldSelf cannot be used on the uncorrelatable portion of the schema: \
                 give the lists around it `x-kubernetes-list-type: map`",
            ),
            Some(false) if is_optional => (
                "optionalOldSelf",
                Reason::Invalid,
                "the rule does not use oldSelf: remove it",
            ),
            _ => return,
        };
        self.faults.push(Fault::new(
            format!("{path}.{field}"),
            source,
            reason,
            problem.to_owned(),
        ));
    }

    /// `None` if the expression is not stated or does not compile.
    fn expression<'a>(
        &mut self,
        checker: &mut Checker<'a>,
        source: &str,
        expected: Type<'a>,
        runs: u64,
        path: String,
    ) -> Option<Program> {
        if source.is_empty() {
            return None;
        }
        match checker.compile(source, &[expected]) {
            Ok((program, estimate)) => {
                let cost = estimate.cost.saturating_mul(runs);
                self.cost = self.cost.saturating_add(cost);
                if cost > EXPRESSION_COST_MAX {
                    self.faults.push(too_expensive(
                        path,
                        source,
                        "rule cost",
                        cost,
                        EXPRESSION_COST_MAX,
                    ));
                }
                Some(program)
            }
            Err(error) => {
                self.faults.push(Fault::of_compilation(path, source, &error));
                None
            }
        }
    }
}

impl<'a> Node<'a> {
    fn checker(self, has_optional_old_self: bool) -> Checker<'a> {
        let ty = match Type::of(self.schema) {
            Type::Object(schema) if self.is_root => Type::Resource(schema),
            other => other,
        };
        let own = Estimate::declared(ty.clone(), self.schema);
        let mut checker = Checker::default();
        checker.declare("self", own.clone());
        checker.declare(
            "oldSelf",
            if has_optional_old_self {
                Estimate::new(Type::optional(ty))
            } else {
                own
            },
        );
        checker
    }
}

fn too_expensive(path: String, source: &str, subject: &str, cost: u64, limit: u64) -> Fault {
    let factor = match cost as f64 / limit as f64 {
        factor if factor > 100.0 => "more than 100".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}"),
        factor => format!("{factor:.1}"),
    };
    let message = format!(
        "estimated {subject} exceeds budget by factor of {factor}x: \
         bound lists, maps and strings with maxItems, maxProperties and maxLength"
    );
    Fault::new(path, source, Reason::Forbidden, message)
}
