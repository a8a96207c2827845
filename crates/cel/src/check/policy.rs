//! Checks the expressions of admission policies, and the conditions of webhooks.

use std::sync::LazyLock;

use serde_json::{Value, json};
use skep_api::{
    Kind, MatchCondition, MutatingAdmissionPolicySpec, ValidatingAdmissionPolicySpec, Variable, Webhook,
    schema,
};

use super::{checker::Checker, cost::Estimate, fault::Fault, types::Type};

/// The names that a mutation may use; all other expressions of admission have a part of them.
pub const MUTATION_VARIABLES: &[&str] = &[
    "object",
    "oldObject",
    "request",
    "authorizer",
    "params",
    "namespaceObject",
    "variables",
    "Object",
    "JSONPatch",
];

static REQUEST: LazyLock<Value> = LazyLock::new(request_schema);
static NAMESPACE: LazyLock<Value> = LazyLock::new(|| schema::structural(Kind::Namespace));

/// The faults of a policy if its objects and parameters have these schemas. Without a schema, they may have any fields.
pub fn type_faults(
    spec: &ValidatingAdmissionPolicySpec,
    object: Option<&Value>,
    params: Option<&Value>,
) -> Vec<Fault> {
    let params = spec
        .param_kind
        .as_ref()
        .map(|_| params.map_or(Type::Dyn, Type::Resource));
    let mut all = Expressions::new(object, params);
    all.conditions("spec", &spec.match_conditions);
    all.variables(&spec.variables);
    for (index, one) in spec.validations.iter().enumerate() {
        let path = format!("spec.validations[{index}]");
        all.check(format!("{path}.expression"), &one.expression, &[Type::BOOL]);
        all.check(
            format!("{path}.messageExpression"),
            &one.message_expression,
            &[Type::STRING],
        );
    }
    for (index, one) in spec.audit_annotations.iter().enumerate() {
        let path = format!("spec.auditAnnotations[{index}].valueExpression");
        all.check(path, &one.value_expression, &[Type::STRING, Type::Named("null")]);
    }
    all.faults
}

pub(super) fn of_mutating(spec: &MutatingAdmissionPolicySpec) -> Vec<Fault> {
    let mut all = Expressions::new(None, spec.param_kind.as_ref().map(|_| Type::Dyn));
    all.conditions("spec", &spec.match_conditions);
    for name in ["Object", "JSONPatch"] {
        all.checker.declare(name, Estimate::new(Type::Dyn));
    }
    all.variables(&spec.variables);
    for (index, mutation) in spec.mutations.iter().enumerate() {
        let path = |field: &str| format!("spec.mutations[{index}].{field}.expression");
        if let Some(one) = &mutation.apply_configuration {
            all.check(
                path("applyConfiguration"),
                &one.expression,
                &[Type::Named("Object")],
            );
        }
        if let Some(one) = &mutation.json_patch {
            all.check(
                path("jsonPatch"),
                &one.expression,
                &[Type::list(Type::Named("JSONPatch"))],
            );
        }
    }
    all.faults
}

pub(super) fn of_webhooks(webhooks: &[Webhook]) -> Vec<Fault> {
    let mut all = Expressions::new(None, None);
    for (index, webhook) in webhooks.iter().enumerate() {
        all.conditions(&format!("webhooks[{index}]"), &webhook.match_conditions);
    }
    all.faults
}

/// Collects the faults of one object's expressions.
struct Expressions<'a> {
    checker: Checker<'a>,
    faults: Vec<Fault>,
}

impl<'a> Expressions<'a> {
    fn new(object: Option<&'a Value>, params: Option<Type<'a>>) -> Self {
        let object = object.map_or(Type::Dyn, Type::Resource);
        let variables = [
            ("object", object.clone()),
            ("oldObject", object),
            ("request", Type::Object(&REQUEST)),
            ("authorizer", Type::Named("authorizer")),
            ("namespaceObject", Type::Resource(&NAMESPACE)),
        ];
        let mut checker = Checker::default();
        for (name, ty) in variables.into_iter().chain(params.map(|ty| ("params", ty))) {
            checker.declare(name, Estimate::new(ty));
        }
        Self {
            checker,
            faults: Vec::new(),
        }
    }

    fn conditions(&mut self, path: &str, conditions: &[MatchCondition]) {
        for (index, one) in conditions.iter().enumerate() {
            self.check(
                format!("{path}.matchConditions[{index}].expression"),
                &one.expression,
                &[Type::BOOL],
            );
        }
    }

    fn variables(&mut self, variables: &'a [Variable]) {
        self.checker
            .declare("variables", Estimate::new(Type::Named("variables")));
        for (index, one) in variables.iter().enumerate() {
            let ty = self.check(
                format!("spec.variables[{index}].expression"),
                &one.expression,
                &[],
            );
            self.checker.define(&one.name, &ty);
        }
    }

    /// Returns the expression's type; `dyn` if it is not stated or has a fault.
    fn check(&mut self, path: String, source: &str, expected: &[Type<'a>]) -> Type<'a> {
        if !source.is_empty() {
            match self.checker.compile(source, expected) {
                Ok((_, estimate)) => return estimate.ty,
                Err(error) => self.faults.push(Fault::of_compilation(path, source, &error)),
            }
        }
        Type::Dyn
    }
}

fn request_schema() -> Value {
    let object = |properties: Value| json!({ "type": "object", "properties": properties });
    let text = json!({ "type": "string" });
    let texts = json!({ "type": "array", "items": text });
    let kind = object(json!({ "group": text, "version": text, "kind": text }));
    let resource = object(json!({ "group": text, "version": text, "resource": text }));
    let extra = json!({ "type": "object", "additionalProperties": texts });
    object(json!({
        "kind": kind,
        "resource": resource,
        "subResource": text,
        "requestKind": kind,
        "requestResource": resource,
        "requestSubResource": text,
        "name": text,
        "namespace": text,
        "operation": text,
        "userInfo": object(json!({ "username": text, "uid": text, "groups": texts, "extra": extra })),
        "dryRun": { "type": "boolean" },
        "options": {},
    }))
}
