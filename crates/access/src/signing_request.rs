//! Admission of certificate signing requests: who made them, and who may approve and sign them.

use skep_api::{CertificateSigningRequest as Request, CertificateSigningRequestSpec, Kind};
use skep_state::State;

use crate::{Attributes, User, allows, authorize};

pub(crate) fn set_requester(spec: &mut CertificateSigningRequestSpec, user: User) {
    (spec.username, spec.uid, spec.groups, spec.extra) = (user.name, user.uid, user.groups, user.extra);
}

pub(crate) fn update(
    state: &State,
    user: &User,
    subresource: &str,
    live: &Request,
    new: &mut Request,
) -> Result<(), String> {
    let CertificateSigningRequestSpec {
        username,
        uid,
        groups,
        extra,
        ..
    } = live.spec.clone();
    set_requester(
        &mut new.spec,
        User {
            name: username,
            uid,
            groups,
            extra,
        },
    );
    let verb = match subresource {
        "approval" => "approve",
        "status" => "sign",
        _ => return Ok(()),
    };
    check_signer(state, user, verb, &live.spec.signer_name)?;
    check_status(subresource == "approval", live, new).map_err(str::to_owned)
}

fn check_signer(state: &State, user: &User, verb: &str, signer: &str) -> Result<(), String> {
    let on = |name: &str| {
        Attributes::resource(verb, Kind::CertificateSigningRequest.group(), "signers").named(name)
    };
    let domain = signer.split('/').next().unwrap_or_default();
    if allows(state, user, &on(&format!("{domain}/*"))) {
        return Ok(());
    }
    authorize(state, user, &on(signer))
        .map(drop)
        .map_err(|denied| denied.to_string())
}

fn check_status(is_approval: bool, live: &Request, new: &Request) -> Result<(), &'static str> {
    let decisions = |request: &Request| [Request::APPROVED, Request::DENIED].map(|one| request.is(one));
    let withdrawn = |condition: &str| live.is(condition) && !new.is(condition);
    if [Request::APPROVED, Request::DENIED, Request::FAILED]
        .into_iter()
        .any(withdrawn)
        || decisions(new) == [true; 2]
    {
        return Err("status.conditions: a decision is final: create a new request");
    }
    if !is_approval && decisions(live) != decisions(new) {
        return Err("status.conditions: Approved and Denied are set through the subresource approval");
    }
    let before = &live.status.certificate;
    let after = &new.status.certificate;
    if before != after && (is_approval || !before.is_empty()) {
        return Err("status.certificate: is set once, through the subresource status");
    }
    Ok(())
}
