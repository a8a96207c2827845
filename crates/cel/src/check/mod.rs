//! Checks expressions when they are written: their types, and for a definition's rules their estimated cost.
//!
//! Whatever kube-apiserver accepts has to pass, so a type that is in doubt is `dyn`, and a size that is in doubt is 0.

mod checker;
mod cost;
mod definition;
mod fault;
mod overloads;
mod policy;
mod types;

use skep_api::Object;

pub use self::{
    fault::Fault,
    policy::{MUTATION_VARIABLES, type_faults},
};

/// The faults of the expressions in a definition, an admission policy or a configuration of webhooks.
pub fn faults(object: &Object) -> Vec<Fault> {
    match object {
        Object::CustomResourceDefinition(resource) => definition::faults(resource),
        Object::MutatingWebhookConfiguration(all) => policy::of_webhooks(&all.webhooks),
        Object::ValidatingWebhookConfiguration(all) => policy::of_webhooks(&all.webhooks),
        Object::MutatingAdmissionPolicy(one) => policy::of_mutating(&one.spec),
        Object::ValidatingAdmissionPolicy(one) => type_faults(&one.spec, None, None),
        _ => Vec::new(),
    }
}
