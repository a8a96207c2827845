//! Servers that join and leave.

use skep_grpc::{
    members_client::MembersClient, peer_client::PeerClient, raft_client::RaftClient,
    trust_client::TrustClient,
};
use skep_pki::{Connector, Credentials, KeyPairFile, Tls, Token, Wire, endpoint, join};
use skep_proto::{
    CertificateRequest, CreateTokenRequest, DismissRequest, EnterRequest, HeardRequest, JoinRole,
    LeaveRequest, ListMembersRequest, MemberRequest, PeerMessage,
};
use skep_server::{ClusterConfig, StartMode};
use tonic::{Code, Status, transport::Channel};

use crate::harness::{ClientExt, Server, config_map, refusal, within};

/// The first server of a cluster.
struct First {
    server: Server,
    address: String,
}

impl First {
    async fn start() -> Self {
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

    fn members(&self) -> MembersClient<Channel> {
        MembersClient::new(self.server.channel.clone())
    }

    /// Joins a server with this name and address; returns its credentials.
    async fn credentials(&self, name: &str, address: &str) -> Result<(u64, Credentials), String> {
        let request = CreateTokenRequest {
            role: JoinRole::Server.into(),
            ..CreateTokenRequest::default()
        };
        let mut trust = TrustClient::new(self.server.channel.clone());
        let made = trust.create_token(request).await.unwrap().into_inner();
        let token: Token = made.token.parse().unwrap();
        let key = KeyPairFile::generate();
        let servers = [self.address.clone()];
        let joined = within(join(&Wire::default(), &servers, &token, &key, name, address)).await;
        let joined = joined.map_err(|error| error.to_string())?;
        Ok((joined.server_id, joined.credentials))
    }

    async fn dial(&self, credentials: Credentials) -> Channel {
        let connector = Connector::new(Tls::new(credentials).unwrap().client_config());
        within(endpoint(&self.address).unwrap().connect_with_connector(connector))
            .await
            .unwrap()
    }

    /// A learner that never runs: its number, and a connection with its certificate.
    async fn learner(&self, name: &str) -> (u64, Channel) {
        let (id, credentials) = self.credentials(name, "127.0.0.1:1").await.unwrap();
        let channel = self.dial(credentials).await;
        let enter = EnterRequest {
            id,
            name: name.to_owned(),
            learner: true,
            newest_format: skep_api::format::NEWEST,
            ..EnterRequest::default()
        };
        within(PeerClient::new(channel.clone()).enter(enter))
            .await
            .unwrap();
        (id, channel)
    }
}

#[tokio::test]
async fn the_certificate_of_a_server_that_was_removed_opens_nothing() {
    let first = First::start().await;
    let (id, channel) = first.learner("beta").await;
    let mut peer = PeerClient::new(channel.clone());
    let query = CertificateRequest { id: 1 };
    peer.certificate(query).await.unwrap();
    let remove = MemberRequest {
        member: "beta".to_owned(),
    };
    first.members().remove(remove).await.unwrap();

    // On a connection that was opened before.
    let enter = EnterRequest {
        id,
        name: "beta".to_owned(),
        newest_format: skep_api::format::NEWEST,
        ..EnterRequest::default()
    };
    let dismiss = DismissRequest {
        id: 1,
        ..DismissRequest::default()
    };
    let message = PeerMessage {
        from: id,
        to: 1,
        ..PeerMessage::default()
    };
    let refused: [Status; 5] = [
        peer.certificate(query).await.unwrap_err(),
        peer.heard(HeardRequest::default()).await.unwrap_err(),
        peer.enter(enter).await.unwrap_err(),
        peer.dismiss(dismiss).await.unwrap_err(),
        RaftClient::new(channel).call(message).await.unwrap_err(),
    ];
    for status in refused {
        assert!(
            refusal(&status).contains("server 2 was removed from the cluster"),
            "{status:?}"
        );
    }
    first.server.stop().await;
}

#[tokio::test]
async fn no_server_ends_at_the_word_of_another_one_alone() {
    let first = First::start().await;
    let (_, channel) = first.learner("beta").await;
    let dismiss = DismissRequest {
        id: 1,
        ..DismissRequest::default()
    };
    PeerClient::new(channel).dismiss(dismiss).await.unwrap();
    let client = first.server.client();
    for number in 0..20 {
        let name = format!("after-{number}");
        client.create_doc(config_map(&name, "x")).await.unwrap();
    }
    // Fails if the server has ended by itself.
    first.server.stop().await;
}

#[tokio::test]
async fn a_new_server_takes_no_address_of_a_running_one() {
    let first = First::start().await;
    let (id, credentials) = first.credentials("beta", "127.0.0.1:1").await.unwrap();
    let enter = EnterRequest {
        id,
        name: "beta".to_owned(),
        address: first.address.clone(),
        newest_format: skep_api::format::NEWEST,
        ..EnterRequest::default()
    };
    let mut peer = PeerClient::new(first.dial(credentials).await);
    let status = within(peer.enter(enter)).await.unwrap_err();
    let reported = refusal(&status);
    assert!(
        reported.contains("server alpha answers at") && reported.contains("--advertise"),
        "{reported}"
    );
    let members = first.members().list(ListMembersRequest {}).await.unwrap();
    assert_eq!(members.into_inner().members.len(), 1);
}

#[tokio::test]
async fn a_server_leaves_by_the_socket_of_its_machine_alone() {
    let first = First::start().await;
    let mut trust = TrustClient::new(first.server.channel.clone());
    let key = KeyPairFile::generate();
    let request = skep_proto::IssueUserRequest {
        csr_pem: key.csr(),
        name: "root".to_owned(),
        groups: vec!["system:masters".to_owned()],
        ..skep_proto::IssueUserRequest::default()
    };
    let issued = trust.issue_user(request).await.unwrap().into_inner();
    let bundle = skep_pki::Bundle::from_pem(&issued.ca_bundle_pem).unwrap();
    let credentials = Credentials::new(key, &issued.certificate_pem, bundle).unwrap();
    let mut members = MembersClient::new(first.dial(credentials).await);
    let status = members.leave(LeaveRequest {}).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    assert!(refusal(&status).contains("skep member remove"), "{status:?}");
    // On the socket, the only voter gets the reason why it cannot leave.
    let status = first.members().leave(LeaveRequest {}).await.unwrap_err();
    assert!(refusal(&status).contains("the only one that votes"), "{status:?}");
}
