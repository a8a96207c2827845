//! The kinds of the Gateway API, and the names of their objects.

use std::{fmt, sync::LazyLock};

use serde::{Deserialize, Serialize};
use skep_api::{CustomObject, Kind, Object, ObjectKey};
use skep_state::State;

/// The API group.
pub const GROUP: &str = "gateway.networking.k8s.io";

/// A kind of the Gateway API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants are the names of the kinds")]
pub enum GatewayKind {
    GatewayClass,
    Gateway,
    HttpRoute,
    GrpcRoute,
    TlsRoute,
    TcpRoute,
    UdpRoute,
    ReferenceGrant,
    BackendTlsPolicy,
}

/// Identifies an object of the Gateway API.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Name {
    /// The kind within the group.
    pub kind: GatewayKind,
    /// Namespace and name; no namespace for a class.
    pub key: ObjectKey,
}

const NAMES: [(GatewayKind, &str); 9] = [
    (GatewayKind::GatewayClass, "GatewayClass"),
    (GatewayKind::Gateway, "Gateway"),
    (GatewayKind::HttpRoute, "HTTPRoute"),
    (GatewayKind::GrpcRoute, "GRPCRoute"),
    (GatewayKind::TlsRoute, "TLSRoute"),
    (GatewayKind::TcpRoute, "TCPRoute"),
    (GatewayKind::UdpRoute, "UDPRoute"),
    (GatewayKind::ReferenceGrant, "ReferenceGrant"),
    (GatewayKind::BackendTlsPolicy, "BackendTLSPolicy"),
];

impl GatewayKind {
    /// The kinds of routes.
    pub const ROUTES: [Self; 5] = [
        Self::HttpRoute,
        Self::GrpcRoute,
        Self::TlsRoute,
        Self::TcpRoute,
        Self::UdpRoute,
    ];

    /// `None` for the kinds of other groups.
    pub fn of(kind: Kind) -> Option<Self> {
        (kind.is_custom() && kind.group() == GROUP).then(|| Self::from_name(kind.as_str()))?
    }

    /// By the `kind` field of a document.
    pub fn from_name(name: &str) -> Option<Self> {
        NAMES
            .iter()
            .find(|(_, known)| *known == name)
            .map(|(kind, _)| *kind)
    }

    /// The `kind` field of its documents.
    pub fn as_str(self) -> &'static str {
        NAMES[self as usize].1
    }

    /// Equal to the kind of its objects, whichever definition is in force.
    pub fn kind(self) -> Kind {
        static KINDS: LazyLock<[Kind; 9]> = LazyLock::new(|| {
            NAMES.map(|(kind, name)| {
                Kind::provisional(&format!("{GROUP}/v1"), name, kind != GatewayKind::GatewayClass)
                    .expect("the group is not built in")
            })
        });
        KINDS[self as usize]
    }

    /// True for the kinds of [`Self::ROUTES`].
    pub fn is_route(self) -> bool {
        Self::ROUTES.contains(&self)
    }

    /// The objects of a namespace, or all.
    pub fn list<'a>(
        self,
        state: &'a State,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a CustomObject> + use<'a> {
        state
            .objects(self.kind(), namespace)
            .filter_map(|object| custom(object))
    }

    /// The name of its object with this key.
    pub fn named(self, key: ObjectKey) -> Name {
        Name { kind: self, key }
    }
}

impl Name {
    /// The object, if it exists.
    pub fn get<'a>(&self, state: &'a State) -> Option<&'a CustomObject> {
        custom(state.object(self.kind.kind(), &self.key)?)
    }

    /// One key for queues and tables that hold several kinds.
    pub fn to_key(&self) -> ObjectKey {
        ObjectKey::new(&self.key.namespace, format!("{}.{}", self.kind, self.key.name))
    }

    /// The reverse of [`Self::to_key`].
    pub fn from_key(key: &ObjectKey) -> Option<Self> {
        let (kind, name) = key.name.split_once('.')?;
        Some(GatewayKind::from_name(kind)?.named(ObjectKey::new(&key.namespace, name)))
    }
}

pub(crate) fn custom(object: &Object) -> Option<&CustomObject> {
    match object {
        Object::Custom(custom) => Some(custom),
        _ => None,
    }
}

impl fmt::Display for GatewayKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.key)
    }
}
