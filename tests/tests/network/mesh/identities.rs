//! The certificates that the first node's credentials obtain, and where they are accepted.

use std::{
    io::{self, Read},
    net::TcpStream,
    os::fd::AsRawFd,
};

use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrStorage, connect, setsockopt, socket, sockopt::Mark,
};
use rustls::{ClientConnection, StreamOwned};
use skep_grpc::mesh_client::MeshClient;
use skep_net_plan::mesh::PROXY_MARK;
use skep_pki::{Bundle, Connector, Credentials, KeyPairFile, Tls, WorkloadTls, endpoint};
use skep_proto::MeshCertificateRequest;
use tonic::Code;

use crate::site::{ECHO, SOON, Site, until};

pub(crate) fn nodes_get_the_certificates_of_their_own_pods_only(site: &Site) {
    let other_node = format!("node/{}", site.cluster.agents[1].name);
    for (node, path, refusal) in [
        (0, "ns/default/sa/client", None),
        (0, "ns/default/sa/web", Some(Code::PermissionDenied)),
        (1, "ns/default/sa/web", Some(Code::PermissionDenied)),
        (0, "ns/plain/sa/outsider", Some(Code::PermissionDenied)),
        (0, &other_node, Some(Code::PermissionDenied)),
        (0, "ns/default/sa/client/../web", Some(Code::InvalidArgument)),
    ] {
        assert_eq!(request(site, node, path).err(), refusal, "{path} for node {node}");
    }
}

pub(crate) fn a_certificate_counts_only_at_the_address_of_its_pod(site: &Site) {
    let [own, other] =
        ["ns/default/sa/client", "ns/default/sa/late"].map(|path| request(site, 0, path).unwrap());
    assert!(chain_length_of_web(site, &own).is_ok());
    assert!(chain_length_of_web(site, &other).is_err());
    site.wait_for_event("pod/web", "sa/late, which does not run at that address");
}

pub(crate) fn certificates_follow_a_new_ca(site: &Site) {
    let tls = request(site, 0, "ns/default/sa/client").unwrap();
    assert_eq!(chain_length_of_web(site, &tls).unwrap(), 1);
    site.cluster.ok(&["ca", "rotate"]);
    until("the chain has the new CA's cross-certificate", || {
        chain_length_of_web(site, &tls).unwrap() == 2
    });
    assert_eq!(site.is_encrypted(), Some(true));
}

/// Requests a certificate in the name of a node.
fn request(site: &Site, node: usize, path: &str) -> Result<WorkloadTls, Code> {
    let credentials = Credentials::load(&site.cluster.agents[0].data_dir().join("identity"))
        .unwrap()
        .unwrap();
    let connector = Connector::new(Tls::new(credentials).unwrap().client_config());
    let server = endpoint(&site.cluster.addresses[0]).unwrap();
    let key = KeyPairFile::generate();
    let request = MeshCertificateRequest {
        node: site.cluster.agents[node].name.clone(),
        spiffe_id: format!("spiffe://cluster.local/{path}"),
        csr_pem: key.csr(),
    };
    let call = async {
        MeshClient::new(server.connect_with_connector_lazy(connector))
            .issue_certificate(request)
            .await
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let answer = site.nodes[0]
        .namespace
        .run(|| runtime.block_on(call).map_err(|status| status.code()));
    let answer = answer.unwrap()?.into_inner();
    Ok(WorkloadTls::new(
        &key,
        &answer.chain_pem,
        &Bundle::from_pem(&answer.ca_bundle_pem).unwrap(),
    )
    .unwrap())
}

/// Plays the proxy of `client`; fails unless the application of `web` answers.
fn chain_length_of_web(site: &Site, tls: &WorkloadTls) -> io::Result<usize> {
    let open = || {
        socket(
            AddressFamily::Inet,
            SockType::Stream,
            SockFlag::SOCK_CLOEXEC,
            None,
        )
    };
    let socket = TcpStream::from(site.client.namespace.run(open)??);
    socket.set_read_timeout(Some(SOON))?;
    setsockopt(&socket, Mark, &PROXY_MARK)?;
    connect(socket.as_raw_fd(), &SockaddrStorage::from(site.web.port(ECHO)))?;
    let session = ClientConnection::new(tls.client.clone(), site.web.address.into()).unwrap();
    let mut stream = StreamOwned::new(session, socket);
    stream.read_exact(&mut [0])?;
    Ok(stream.conn.peer_certificates().unwrap().len())
}
