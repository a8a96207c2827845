//! The first server of a cluster with TLS, and clients for its listeners.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::Time;
use skep_grpc::trust_client::TrustClient;
use skep_pki::{
    Bundle, Ca, Connector, Credentials, EnrollError, Identity, Joined, KeyPairFile, Tls, Token, Validity,
    Wire, endpoint, join, pinned_client_config, renew,
};
use skep_proto::{
    CertStatusRequest, CertStatusResponse, CreateTokenRequest, IssueUserRequest, JoinRole, RotateCaRequest,
};
use skep_server::{ClusterConfig, StartMode};
use tonic::transport::Channel;

use crate::{
    agent::{Agent, Behaviour, node_document},
    harness::{ClientExt, Server, within},
};

pub(crate) const DAY: Duration = Duration::from_secs(24 * 3600);

/// The first server of a cluster, with its Unix socket for the administrator.
pub(crate) struct Cluster {
    pub server: Server,
    pub address: String,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path().join("home");
        let server = Server::start_in(directory, |config| {
            config.data_dir = config.data_dir.join("state");
            config.cluster = Some(ClusterConfig {
                home,
                begin: StartMode::Init,
                name: "alpha".to_owned(),
                listen: "127.0.0.1:0".parse().unwrap(),
                advertise: "127.0.0.1:0".to_owned(),
                learner: false,
                new_node: None,
            });
        })
        .await;
        let address = server.ready.address.unwrap().to_string();
        Self { server, address }
    }

    pub(crate) fn trust(&self) -> TrustClient<Channel> {
        TrustClient::new(self.server.channel.clone())
    }

    pub(crate) async fn token(&self, role: JoinRole, uses: u32) -> Token {
        let request = CreateTokenRequest {
            role: role.into(),
            lifetime_seconds: 0,
            uses,
        };
        let made = self.trust().create_token(request).await.unwrap().into_inner();
        made.token.parse().unwrap()
    }

    /// Joins as a node.
    pub(crate) async fn join(&self, token: &Token, name: &str) -> Result<Joined, EnrollError> {
        self.join_at(&KeyPairFile::generate(), token, name, "").await
    }

    pub(crate) async fn join_by(
        &self,
        key: &KeyPairFile,
        token: &Token,
        name: &str,
    ) -> Result<Joined, EnrollError> {
        self.join_at(key, token, name, "").await
    }

    /// Joins as a server at this address, or as a node if it is empty.
    pub(crate) async fn join_at(
        &self,
        key: &KeyPairFile,
        token: &Token,
        name: &str,
        address: &str,
    ) -> Result<Joined, EnrollError> {
        let servers = [self.address.clone()];
        within(join(&Wire::default(), &servers, token, key, name, address)).await
    }

    /// Joins a node and registers it.
    pub(crate) async fn node(&self, name: &str) -> Tls {
        let token = self.token(JoinRole::Agent, 1).await;
        let joined = self.join(&token, name).await.unwrap();
        let tls = Tls::new(joined.credentials).unwrap();
        let session = self.session(&tls, name).await.unwrap();
        session.leave().await;
        tls
    }

    pub(crate) async fn session(&self, tls: &Tls, name: &str) -> Result<Agent, tonic::Status> {
        let channel = self.dial(tls).await.unwrap();
        Agent::connect_as(&channel, node_document(name, "4"), Behaviour::Runs).await
    }

    pub(crate) async fn dial(&self, tls: &Tls) -> Result<Channel, tonic::transport::Error> {
        let connector = Connector::new(tls.client_config());
        within(endpoint(&self.address).unwrap().connect_with_connector(connector)).await
    }

    pub(crate) async fn dial_anonymously(&self) -> Channel {
        let connector = Connector::new(pinned_client_config(self.ca().await.hash()));
        let endpoint = endpoint(&self.address).unwrap();
        within(endpoint.connect_with_connector(connector)).await.unwrap()
    }

    pub(crate) async fn renew(&self, tls: &Tls) -> Result<Credentials, EnrollError> {
        let servers = std::slice::from_ref(&self.address);
        let renewed = within(renew(&Wire::default(), servers, tls, "", now())).await;
        renewed.map(|renewed| renewed.credentials)
    }

    pub(crate) async fn user(&self, name: &str, groups: &[&str]) -> Channel {
        let credentials = self.user_credentials(name, groups).await;
        self.dial(&Tls::new(credentials).unwrap()).await.unwrap()
    }

    pub(crate) async fn user_credentials(&self, name: &str, groups: &[&str]) -> Credentials {
        let key = KeyPairFile::generate();
        let request = IssueUserRequest {
            csr_pem: key.csr(),
            name: name.to_owned(),
            groups: groups.iter().copied().map(str::to_owned).collect(),
            lifetime_seconds: 0,
        };
        let issued = self.trust().issue_user(request).await.unwrap().into_inner();
        let bundle = Bundle::from_pem(&issued.ca_bundle_pem).unwrap();
        Credentials::new(key, &issued.certificate_pem, bundle).unwrap()
    }

    /// The cluster's CA from its state.
    pub(crate) async fn ca(&self) -> Ca {
        let secret = self
            .server
            .client()
            .doc("Secret", "kube-system/skep-ca")
            .await
            .unwrap();
        let text = |name: &str| {
            let bytes = STANDARD.decode(secret["data"][name].as_str().unwrap()).unwrap();
            String::from_utf8(bytes).unwrap()
        };
        Ca::from_pem(&text("ca.crt"), &text("ca.key")).unwrap()
    }

    /// Credentials of a node that expired `ago`.
    pub(crate) async fn expired(&self, node: &str, ago: Duration) -> Credentials {
        let ca = self.ca().await;
        let begin = now().as_millis() - i64::try_from((ago + DAY).as_millis()).unwrap();
        let validity = Validity::from(Time::from_millis(begin), DAY);
        let key = KeyPairFile::generate();
        let identity = Identity::Node {
            name: node.to_owned(),
        };
        let certificate = ca.issue(&key.csr(), &identity, &[], validity).unwrap();
        Credentials::new(key, &certificate, ca.bundle()).unwrap()
    }

    pub(crate) async fn rotate(&self, retire_after_seconds: Option<u64>) {
        let request = RotateCaRequest { retire_after_seconds };
        self.trust().rotate_ca(request).await.unwrap();
    }

    /// Waits until the server's own certificate satisfies a condition.
    pub(crate) async fn until_certificate(
        &self,
        wanted: impl Fn(&CertStatusResponse) -> bool,
    ) -> CertStatusResponse {
        within(async {
            loop {
                let status = self
                    .trust()
                    .cert_status(CertStatusRequest {})
                    .await
                    .unwrap()
                    .into_inner();
                if wanted(&status) {
                    return status;
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        })
        .await
    }
}

pub(crate) fn now() -> Time {
    let since = std::time::UNIX_EPOCH.elapsed().unwrap();
    Time::from_millis(i64::try_from(since.as_millis()).unwrap())
}

pub(crate) fn refused<T: std::fmt::Debug>(result: Result<T, EnrollError>) -> String {
    match result {
        Err(EnrollError::Refused(why)) => why,
        other => panic!("not refused: {other:?}"),
    }
}
