//! Certificates for Ingresses and Gateways that ask for them by annotation.

use std::collections::BTreeMap;

use skep_admission::certificates::Applicant;
use skep_api::{
    Certificate, Counterpart, EventType, Kind, Object, ObjectKey, Resource, custom::GATEWAYS_SINCE, validate,
};
use skep_state::{Change, DeleteOptions, Handover, State, StateEvent};

use super::{COMPONENT, content::names};
use crate::{Context, Controller, EventNote, Reconciled, events, pods::versions};

/// Keeps a Certificate for each TLS secret of the objects of this kind that name an issuer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AnnotatedController(pub(crate) Kind);

impl Controller for AnnotatedController {
    fn name(&self) -> &'static str {
        match self.0 {
            Kind::Ingress => "ingress-certificate-controller",
            _ => "gateway-certificate-controller",
        }
    }

    fn kind(&self) -> Option<Kind> {
        Some(self.0)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if event.kind == self.0 {
            return event.after.iter().map(|object| object.key()).collect();
        }
        if Handover::concerns(event) {
            return self.all(state);
        }
        if !is_edited(event) {
            return Vec::new();
        }
        let applicants = state
            .objects(self.0, Some(&event.key.namespace))
            .filter_map(|object| Applicant::of(object));
        let named = applicants.filter(|one| {
            one.secrets
                .iter()
                .flatten()
                .any(|(name, _)| *name == event.key.name)
        });
        named.map(|one| one.meta.key()).collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.objects(self.0, None).map(|object| object.key()).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let is_served = (self.0 == Kind::Ingress || ctx.state.format() >= GATEWAYS_SINCE)
            && !ctx.state.is_handed_over(Counterpart::CertManager);
        let object = ctx
            .state
            .object(self.0, key)
            .filter(|object| is_served && !object.meta().is_deleting());
        let Some((object, applicant)) = object.and_then(|object| Some((object, Applicant::of(object)?)))
        else {
            return result;
        };
        let mut problems = Vec::new();
        let wanted = valid(&applicant, &mut problems);
        for certificate in wanted.values() {
            match keep(ctx.state, &applicant, certificate) {
                Ok(change) => result.changes.extend(change),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() {
            let owned = ctx.state.owned_by(&applicant.meta.uid);
            let is_left = |object: &&std::sync::Arc<Object>| {
                let is_certificate = object.kind() == Kind::Certificate && !object.meta().is_deleting();
                is_certificate && !wanted.contains_key(&object.meta().name)
            };
            let left = owned.filter(is_left);
            result
                .changes
                .extend(left.map(|object| Change::delete(object, DeleteOptions::default())));
        }
        let notes = problems
            .into_iter()
            .map(|problem| EventNote::about(object, EventType::Warning, COMPONENT, "BadConfig", problem));
        result
            .events
            .extend(notes.filter(|note| !events::is_recorded(ctx.state, note)));
        result
    }
}

/// True if a Certificate is new or gone, or its spec has changed.
fn is_edited(event: &StateEvent) -> bool {
    versions::<Certificate>(event)
        .is_some_and(|(before, after)| before.map(|one| &one.spec) != after.map(|one| &one.spec))
}

/// The change that gives an object this Certificate, if it has not got it.
///
/// # Errors
/// If somebody else's Certificate has the name, and is not for all of the hosts.
fn keep(state: &State, applicant: &Applicant<'_>, wanted: &Certificate) -> Result<Option<Change>, String> {
    let Some(present) = state.get::<Certificate>(&wanted.key()) else {
        return Ok(Some(Change::create(wanted.clone())));
    };
    let is_own = present
        .metadata
        .controller()
        .is_some_and(|owner| owner.uid == applicant.meta.uid);
    if is_own {
        let updated = || Certificate {
            spec: wanted.spec.clone(),
            ..present.clone()
        };
        return Ok((present.spec != wanted.spec).then(|| Change::update(updated())));
    }
    let covered = names(&present.spec);
    match names(&wanted.spec).difference(&covered).next() {
        None => Ok(None),
        Some(host) => Err(format!(
            "Certificate {} is not this {}'s, and not for {host}: choose another {}",
            wanted.metadata.name,
            applicant.kind,
            if applicant.kind == Kind::Ingress {
                "secretName in spec.tls"
            } else {
                "name in certificateRefs"
            }
        )),
    }
}

/// The certificates of [`Applicant::wanted`] that are valid.
fn valid(applicant: &Applicant<'_>, problems: &mut Vec<String>) -> BTreeMap<String, Certificate> {
    let mut wanted = applicant.wanted(problems);
    wanted.retain(|_, certificate| {
        let errors = validate::object(&certificate.clone().into());
        let notes = errors.iter().map(|error| {
            let name = &certificate.metadata.name;
            format!("no Certificate {name} can be made: {error}")
        });
        problems.extend(notes);
        errors.is_empty()
    });
    wanted
}
