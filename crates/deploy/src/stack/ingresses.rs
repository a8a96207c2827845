//! Warns of Ingresses whose backend a deployment takes away.

use std::collections::BTreeSet;

use skep_api::{Ingress, IngressServiceBackend, Service, stack::STACK};
use skep_client::{Context, errors::if_permitted, live};
use skep_deploy_plan::{Item, Plan};

/// Not of the stack's own, which follow their services.
pub(super) async fn warn(ctx: &Context, stack: &str, plan: &Plan) -> anyhow::Result<()> {
    let changes = plan.changes().filter_map(|step| {
        let old = step.old.as_ref()?.get::<Service>()?;
        Some((old, step.written().and_then(Item::get::<Service>)))
    });
    let changes = Vec::from_iter(changes);
    if changes.is_empty() {
        return Ok(());
    }
    let ingresses = if_permitted(live::list_as::<Ingress>(ctx, stack, &format!("{STACK}!={stack}")).await)?;
    for ingress in ingresses.into_iter().flatten() {
        let name = &ingress.metadata.name;
        let losses = backends(&ingress)
            .flat_map(|backend| changes.iter().filter_map(|(old, new)| loss(backend, old, *new)));
        for loss in BTreeSet::from_iter(losses) {
            ctx.warn(format_args!(
                "ingress/{name} leads to {loss}, and so answers 503: change it with `skep edit ingress {name} -n {stack}`"
            ));
        }
    }
    Ok(())
}

fn backends(ingress: &Ingress) -> impl Iterator<Item = &IngressServiceBackend> {
    let rules = ingress.spec.rules.iter().filter_map(|rule| rule.http.as_ref());
    let paths = rules.flat_map(|http| &http.paths).map(|path| &path.backend);
    paths
        .chain(&ingress.spec.default_backend)
        .filter_map(|backend| backend.service.as_ref())
}

/// What the backend has in the old Service, and lacks in the new one.
fn loss(backend: &IngressServiceBackend, old: &Service, new: Option<&Service>) -> Option<String> {
    let IngressServiceBackend { name, port: wanted } = backend;
    let port_of = |service: &Service| {
        let mut ports = service.spec.ports.iter();
        let found = ports.find(|port| match wanted.name.as_str() {
            "" => port.port == wanted.number,
            name => port.name == name,
        });
        found.map(|port| port.port)
    };
    let port = port_of(old).filter(|_| old.metadata.name == *name)?;
    match new.map(port_of) {
        None => Some(format!("service/{name}, which this deployment removes")),
        Some(None) => Some(format!(
            "port {port} of service/{name}, which this deployment removes"
        )),
        Some(Some(_)) => None,
    }
}
