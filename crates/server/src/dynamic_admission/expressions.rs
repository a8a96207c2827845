//! The variables that describe a request to the expressions of webhooks and policies.

use serde_json::Value;
use skep_access::{Attributes, User};
use skep_api::{Kind, MatchCondition, ObjectKey, Variable};
use skep_cel::{Access, Authorizer, CompileError, Program, Scope, check::MUTATION_VARIABLES};
use skep_state::State;

use super::{
    request::Request,
    view::{View, admission_request},
};

/// A request as the values of variables.
pub(super) struct Subject<'a> {
    pub request: Value,
    namespace: Value,
    authorizer: Box<Authorizer<'a>>,
    own: Access,
}

impl<'a> Subject<'a> {
    pub(super) fn new(
        state: &'a State,
        request: &Request<'a>,
        view: &View,
        [object, old]: [&Value; 2],
    ) -> Self {
        let user = request.user;
        let namespace = state.object(Kind::Namespace, &ObjectKey::cluster(&request.key.namespace));
        Self {
            namespace: namespace.map_or(Value::Null, |namespace| skep_server_rest::document(namespace)),
            request: admission_request(view, request, object, old),
            authorizer: Box::new(move |access| decide(state, user, access)),
            own: Access {
                group: request.kind.group().to_owned(),
                resource: request.kind.plural().to_owned(),
                subresource: request.subresource.to_owned(),
                namespace: request.key.namespace.clone(),
                name: request.key.name.clone(),
                ..Access::default()
            },
        }
    }

    /// A scope with the variables that webhooks and policies share.
    pub(super) fn scope(&self) -> Scope<'_> {
        let mut scope = Scope::default();
        scope.set("object", &self.request["object"]);
        scope.set("oldObject", &self.request["oldObject"]);
        scope.set("request", &self.request);
        scope.set("namespaceObject", &self.namespace);
        scope.authorize_by(&self.authorizer, self.own.clone());
        scope
    }
}

/// An expression with its source, for messages.
pub(super) struct Compiled<'a> {
    pub source: &'a str,
    program: Result<Program, CompileError>,
}

impl<'a> Compiled<'a> {
    pub(super) fn new(source: &'a str) -> Self {
        Self {
            source: source.trim(),
            program: Program::compile(source, MUTATION_VARIABLES),
        }
    }

    pub(super) fn conditions(conditions: &'a [MatchCondition]) -> Vec<Self> {
        conditions
            .iter()
            .map(|condition| Self::new(&condition.expression))
            .collect()
    }

    pub(super) fn variables(variables: &'a [Variable]) -> Vec<(&'a str, Self)> {
        variables
            .iter()
            .map(|one| (one.name.as_str(), Self::new(&one.expression)))
            .collect()
    }

    /// Evaluates the expression by a method of [`Scope`].
    pub(super) fn run<'p, T>(
        &'p self,
        evaluate: impl FnOnce(&'p Program) -> Result<T, String>,
    ) -> Result<T, String> {
        let value = self
            .program
            .as_ref()
            .map_err(ToString::to_string)
            .and_then(evaluate);
        value.map_err(|why| format!("expression '{}' resulted in error: {why}", self.source))
    }
}

/// Evaluates a policy's variables. One that does not compile stays undefined, and its users fail.
pub(super) fn define<'a>(scope: &mut Scope<'a>, variables: &'a [(&str, Compiled<'_>)]) {
    for (name, variable) in variables {
        if let Ok(program) = &variable.program {
            scope.define(name, program);
        }
    }
}

/// True if all conditions hold. One that is false outweighs those that fail.
pub(super) fn all_hold<'a>(scope: &mut Scope<'a>, conditions: &'a [Compiled<'_>]) -> Result<bool, String> {
    let mut verdict = Ok(true);
    for condition in conditions {
        match condition.run(|program| scope.holds(program)) {
            Ok(false) => return Ok(false),
            other => verdict = verdict.and(other),
        }
    }
    verdict
}

fn decide(state: &State, user: &User, access: &Access) -> (bool, String) {
    let account = access
        .account
        .as_ref()
        .map(|(namespace, name)| User::of_service_account(&ObjectKey::new(namespace, name)));
    let attributes = match access.path.as_str() {
        "" => Attributes::resource(&access.verb, &access.group, &access.resource)
            .subresource(&access.subresource)
            .in_namespace(&access.namespace)
            .named(&access.name),
        path => Attributes::path(&access.verb, path),
    };
    let grant = skep_access::authorize(state, account.as_ref().unwrap_or(user), &attributes);
    grant.map_or_else(|_| (false, String::new()), |grant| (true, grant.to_string()))
}
