//! Config entries with a newly issued certificate.

use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_pki::{ADMINS, KeyPairFile};
use skep_proto::{IssueUserRequest, RenewResponse};

use super::{ClusterEntry, UserEntry};

/// Names the extension that marks the entry of a `skep up` cluster; kubectl preserves extensions.
const EXTENSION: &str = "skep.io/up";

/// Asks for the certificate of the user `admin`.
pub fn admin_request(key: &KeyPairFile) -> IssueUserRequest {
    IssueUserRequest {
        csr_pem: key.csr(),
        name: "admin".to_owned(),
        groups: vec![ADMINS.to_owned()],
        lifetime_seconds: 0,
    }
}

/// The entries of cluster and user for an issued certificate and its key.
pub fn entries(issued: &RenewResponse, key: &KeyPairFile) -> (ClusterEntry, UserEntry) {
    let mut servers = issued.servers.iter().map(|server| format!("https://{server}"));
    let cluster = ClusterEntry {
        server: servers.next().unwrap_or_default(),
        other_servers: servers.collect(),
        certificate_authority_data: STANDARD.encode(&issued.ca_bundle_pem),
        ..ClusterEntry::default()
    };
    let user = UserEntry {
        token: String::new(),
        client_certificate_data: STANDARD.encode(&issued.certificate_pem),
        client_key_data: STANDARD.encode(key.kubeconfig_pem().as_bytes()),
        ..UserEntry::default()
    };
    (cluster, user)
}

impl ClusterEntry {
    /// The socket of the server on this machine that the entry was written for.
    pub fn socket(&self) -> Option<&Path> {
        let marked = || {
            let extensions = self.others.get("extensions")?.as_array()?;
            extensions.iter().find(|one| one["name"] == EXTENSION)?["extension"]["socket"].as_str()
        };
        self.server.strip_prefix("unix://").or_else(marked).map(Path::new)
    }

    /// Marks the entry as that of a `skep up` cluster, or removes the mark.
    pub fn set_socket(&mut self, socket: Option<&Path>) {
        let mut extensions = match self.others.remove("extensions") {
            Some(Value::Array(extensions)) => extensions,
            _ => Vec::new(),
        };
        extensions.retain(|one| one["name"] != EXTENSION);
        extensions.extend(
            socket
                .map(|path| json!({ "name": EXTENSION, "extension": { "socket": path.to_string_lossy() } })),
        );
        if !extensions.is_empty() {
            self.others.insert("extensions".to_owned(), extensions.into());
        }
    }
}
