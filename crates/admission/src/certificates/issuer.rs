//! Issuers of either kind, and the one that every cluster has.

use skep_api::{
    AcmeIssuer, CaIssuer, Certificate, ClusterIssuer, IngressClass, Issuer, IssuerSpec, IssuerStatus, Kind,
    Object, ObjectKey, ObjectMeta, Secret,
};
use skep_net_gateway::{GatewayKind, check_class};
use skep_state::State;

use crate::plugins::counterparts::needs_cert_manager;

/// The name of the ClusterIssuer that every cluster has.
const OWN_ISSUER: &str = "skep";

/// The secret with the CA that it signs with. The leader makes it if it is missing.
///
/// This CA has nothing to do with the one that admits machines and users to the cluster: nobody there trusts its certificates.
pub const OWN_CA: &str = skep_api::well_known::SERVICES_CA;

/// The namespaces of the secrets that ClusterIssuers name. Clusters with cert-manager have them in the second one.
const CLUSTER_NAMESPACES: [&str; 2] = ["kube-system", "cert-manager"];

/// An Issuer or a ClusterIssuer.
#[derive(Clone, Copy, Debug)]
pub enum AnyIssuer<'a> {
    /// For the certificates of its namespace.
    Local(&'a Issuer),
    /// For the certificates of all namespaces.
    Cluster(&'a ClusterIssuer),
}

/// The ClusterIssuer that every cluster has at first.
pub fn own_issuer() -> ClusterIssuer {
    let ca = CaIssuer {
        secret_name: OWN_CA.to_owned(),
        ..CaIssuer::default()
    };
    ClusterIssuer {
        metadata: ObjectMeta {
            name: OWN_ISSUER.to_owned(),
            ..ObjectMeta::default()
        },
        spec: IssuerSpec {
            ca: Some(ca),
            ..IssuerSpec::default()
        },
        ..ClusterIssuer::default()
    }
}

impl<'a> AnyIssuer<'a> {
    /// The issuer of this kind and name.
    pub fn get(state: &'a State, kind: Kind, key: &ObjectKey) -> Option<Self> {
        match kind {
            Kind::Issuer => state.get(key).map(Self::Local),
            Kind::ClusterIssuer => state.get(key).map(Self::Cluster),
            _ => None,
        }
    }

    /// The issuer that a Certificate names.
    pub fn of(state: &'a State, certificate: &Certificate) -> Option<Self> {
        let (kind, key) = reference(certificate);
        Self::get(state, kind, &key).filter(|_| !certificate.spec.issuer_ref.is_external())
    }

    /// Its metadata.
    pub fn meta(self) -> &'a ObjectMeta {
        match self {
            Self::Local(issuer) => &issuer.metadata,
            Self::Cluster(issuer) => &issuer.metadata,
        }
    }

    /// How it signs.
    pub fn spec(self) -> &'a IssuerSpec {
        match self {
            Self::Local(issuer) => &issuer.spec,
            Self::Cluster(issuer) => &issuer.spec,
        }
    }

    /// How it is doing.
    pub fn status(self) -> &'a IssuerStatus {
        match self {
            Self::Local(issuer) => &issuer.status,
            Self::Cluster(issuer) => &issuer.status,
        }
    }

    /// The same issuer with another status.
    pub fn with_status(self, status: IssuerStatus) -> Object {
        match self {
            Self::Local(issuer) => Issuer {
                status,
                ..issuer.clone()
            }
            .into(),
            Self::Cluster(issuer) => ClusterIssuer {
                status,
                ..issuer.clone()
            }
            .into(),
        }
    }

    /// Where a secret is that it names.
    pub fn secret(self, state: &State, name: &str) -> ObjectKey {
        match self {
            Self::Local(issuer) => ObjectKey::new(&issuer.metadata.namespace, name),
            Self::Cluster(_) => {
                let [own, other] = CLUSTER_NAMESPACES.map(|namespace| ObjectKey::new(namespace, name));
                let is_there = |key: &ObjectKey| state.get::<Secret>(key).is_some();
                if !is_there(&own) && is_there(&other) {
                    other
                } else {
                    own
                }
            }
        }
    }

    /// True if it signs with the CA that the leader makes.
    pub fn has_own_ca(self) -> bool {
        let ca = self.spec().ca.as_ref();
        matches!(self, Self::Cluster(_)) && ca.is_some_and(|ca| ca.secret_name == OWN_CA)
    }

    /// Why skep cannot do what it asks for.
    pub fn problem(self, state: &State) -> Option<String> {
        // A solver that skep lacks stops only the certificates that it is for.
        let mut fields = self.spec().unimplemented().into_iter();
        if let Some(method) = fields.find(|one| one.is_blocking && self.spec().acme.is_none()) {
            return Some(needs_cert_manager(&method.field));
        }
        let acme = self.spec().acme.as_ref()?;
        foreign_class(state, acme).or_else(|| foreign_gateway(state, acme, &self.meta().namespace))
    }
}

/// The kind and the name of the issuer that a Certificate asks for.
pub fn reference(certificate: &Certificate) -> (Kind, ObjectKey) {
    let issuer = &certificate.spec.issuer_ref;
    if issuer.kind == Kind::ClusterIssuer.as_str() {
        (Kind::ClusterIssuer, ObjectKey::cluster(&issuer.name))
    } else {
        let key = ObjectKey::new(&certificate.metadata.namespace, &issuer.name);
        (Kind::Issuer, key)
    }
}

/// Another program's ingress is to answer the ACME server.
fn foreign_class(state: &State, acme: &AcmeIssuer) -> Option<String> {
    let solvers = acme.solvers.iter().filter_map(|solver| solver.http01.as_ref());
    let ingresses = solvers.filter_map(|http01| http01.ingress.as_ref());
    let mut classes = ingresses.filter_map(|one| one.ingress_class_name.as_ref().or(one.class.as_ref()));
    let is_foreign = |name: &&String| {
        let class = state.get::<IngressClass>(&ObjectKey::cluster(name.as_str()));
        class.is_some_and(|class| !class.is_served())
    };
    let class = classes.find(is_foreign)?;
    Some(format!(
        "a solver names the IngressClass {class}, which another program serves: skep answers ACME servers itself, so leave the class out"
    ))
}

/// Another program's Gateway is to answer the ACME server.
fn foreign_gateway(state: &State, acme: &AcmeIssuer, own_namespace: &str) -> Option<String> {
    let solvers = acme.solvers.iter();
    let routes = solvers.filter_map(|solver| solver.http01.as_ref()?.gateway_http_route.as_ref());
    routes.flat_map(|route| &route.parent_refs).find_map(|parent| {
        let namespace = Some(parent.namespace.as_str()).filter(|name| !name.is_empty());
        let key = ObjectKey::new(namespace.unwrap_or(own_namespace), &parent.name);
        let gateway = GatewayKind::Gateway.named(key).get(state)?;
        let class = GatewayKind::GatewayClass.named(ObjectKey::cluster(gateway.text("spec.gatewayClassName")));
        check_class(class.get(state)?).is_none().then(|| {
            format!(
                "a solver names the Gateway {}, which another program serves: give it the class `skep`, or use a dns01 solver",
                parent.name
            )
        })
    })
}
