//! Probes of both sizes, through VXLAN and a link that carries less than the uplinks.

use std::time::Duration;

use skep_net_kernel::{Dataplane, Kernel, NodeNetwork};
use skep_net_plan::links::{Peer, Transport};
use tokio::time::timeout;

use crate::support::{Container, block, block_on, isolated, node, run};

/// Node 1 or 2, with a route to the other one.
async fn connect(number: u8, mtu_max: Option<u32>) -> Kernel {
    let other = 3 - number;
    let peer = Peer {
        pods: block([10, 64, other, 0], 24),
        node: [192, 0, 2, other].into(),
        transport: Transport::Vxlan([0x02, 0x73, 10, 64, other, 0]),
    };
    let network = NodeNetwork {
        mtu_max,
        ..node(number, [192, 0, 2, number])
    };
    let kernel = Kernel::new();
    kernel.prepare(&network).await.unwrap();
    kernel.set_peers(&[peer]).await.unwrap();
    kernel
}

/// Sends a probe of the pods' MTU, and a small one after it.
async fn full_size_passes(kernel: &Kernel) -> bool {
    let echoes = kernel.echoes([10, 64, 1, 0].into(), 7).unwrap().unwrap();
    let other = [10, 64, 2, 0].into();
    echoes.send(other, 65535, kernel.pod_mtu().await.unwrap() as usize);
    echoes.send(other, 1, 0);
    let reply = timeout(Duration::from_secs(30), echoes.reply()).await.unwrap();
    assert_eq!((reply.from, reply.sequence == 65535), (other, reply.is_large));
    reply.is_large
}

#[test]
fn a_probe_of_full_size_is_lost_on_a_narrow_path_until_the_mtu_of_pods_is_limited() {
    isolated(async {
        let other = Container::idle();
        run(&format!(
            "ip link add uplink type veth peer name uplink netns {}",
            other.pid()
        ));
        run("ip addr add 192.0.2.1/24 dev uplink; ip link set uplink up");
        other.inside(|| {
            run("ip addr add 192.0.2.2/24 dev uplink; ip link set uplink up; ip link set lo up");
            block_on(connect(2, None));
        });
        let kernel = connect(1, None).await;
        assert!(full_size_passes(&kernel).await);
        other.inside(|| run("ip link set uplink mtu 1400"));
        assert!(!full_size_passes(&kernel).await);

        let kernel = connect(1, Some(1350)).await;
        assert!(full_size_passes(&kernel).await);
        let mut pod = Container::start("ip link show eth0 | grep -o 'mtu [0-9]*'");
        kernel
            .attach(&pod.interface("sk1", [10, 64, 1, 2]))
            .await
            .unwrap();
        assert_eq!(pod.output(), "mtu 1350\n");
    });
}
