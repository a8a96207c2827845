//! GatewayClasses: their status, and the one that exists as soon as a Gateway names it.

use serde_json::{Value, json};
use skep_admission::gateway::OWN_CLASS;
use skep_api::{CustomObject, ObjectKey, ObjectMeta};
use skep_net_gateway::{CONTROLLER, GatewayKind, Name, check_class};
use skep_state::{Change, State};

use super::conditions::Conditions;
use crate::Context;

/// The features of the conformance profiles that skep has, sorted as the API asks.
const FEATURES: &str = "BackendTLSPolicy BackendTLSPolicySANValidation GRPCRoute GRPCRouteNamedRouteRule Gateway GatewayAddressEmpty \
GatewayBackendClientCertificate GatewayFrontendClientCertificateValidation GatewayFrontendClientCertificateValidationInsecureFallback \
GatewayHTTPListenerIsolation GatewayHTTPSListenerDetectMisdirectedRequests GatewayInfrastructurePropagation GatewayPort8080 \
GatewayStaticAddresses HTTPRoute HTTPRoute303RedirectStatusCode HTTPRoute307RedirectStatusCode HTTPRoute308RedirectStatusCode \
HTTPRouteBackendProtocolH2C HTTPRouteBackendProtocolWebSocket HTTPRouteBackendRequestHeaderModification HTTPRouteBackendTimeout \
HTTPRouteCORS HTTPRouteDestinationPortMatching HTTPRouteHostRewrite HTTPRouteMethodMatching HTTPRouteNamedRouteRule \
HTTPRouteParentRefPort HTTPRoutePathRedirect HTTPRoutePathRewrite HTTPRoutePortRedirect HTTPRouteQueryParamMatching \
HTTPRouteRequestMirror HTTPRouteRequestMultipleMirrors HTTPRouteRequestPercentageMirror HTTPRouteRequestTimeout \
HTTPRouteResponseHeaderModification HTTPRouteSchemeRedirect ReferenceGrant TCPRoute TLSRoute TLSRouteModeMixed TLSRouteModeTerminate \
UDPRoute";

/// skep's own class, if a Gateway names it and it does not exist.
pub(super) fn missing(state: &State) -> Option<Name> {
    let name = GatewayKind::GatewayClass.named(ObjectKey::cluster(OWN_CLASS));
    let mut gateways = GatewayKind::Gateway.list(state, None);
    let is_named = gateways.any(|gateway| gateway.text("spec.gatewayClassName") == OWN_CLASS);
    (is_named && name.get(state).is_none()).then_some(name)
}

pub(super) fn create(state: &State, name: &Name) -> Option<Change> {
    missing(state).filter(|own| own == name)?;
    Some(Change::create(CustomObject {
        kind: name.kind.kind(),
        metadata: ObjectMeta {
            name: OWN_CLASS.to_owned(),
            ..ObjectMeta::default()
        },
        fields: [("spec".to_owned(), json!({ "controllerName": CONTROLLER }))]
            .into_iter()
            .collect(),
    }))
}

pub(super) fn status(ctx: &Context<'_>, class: &CustomObject) -> Option<Value> {
    let mut conditions = Conditions::new(ctx, class, class.field("status"));
    conditions.set(
        "Accepted",
        check_class(class)?.as_ref().err(),
        "skep serves the Gateways of this class",
    );
    let features = Vec::from_iter(FEATURES.split(' ').map(|name| json!({ "name": name })));
    Some(json!({ "conditions": conditions.finish(), "supportedFeatures": features }))
}
