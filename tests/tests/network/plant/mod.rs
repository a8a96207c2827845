//! Two nodes on a plant's network, which has dnsmasq for DHCP and DNS: second interfaces, and the cluster's DNS configuration.

mod dhcp;
mod fixed;
mod names;

use std::{
    fs::{self, File},
    path::Path,
};

use serde_json::Value;
use skep_net_kernel::Namespace;
use skep_net_plan::attachment::{NETWORK_STATUS, NETWORKS};
use skep_tests::{Background, ControlPlane, Host, LanCluster, WEB_V1};

use crate::{
    site::{SOON, end, ready, until},
    sockets::End,
};

/// The nodes' own network is the plant's. The switch also has an address of another subnet, as a router would.
struct Plant {
    _dnsmasq: Background,
    switch: End,
    site: LanCluster,
}

/// A ready pod.
struct Attached {
    name: String,
    node: usize,
    /// With its address in the pod network.
    eth0: End,
    /// With its first address in the plant's network.
    net1: End,
    mac: String,
}

const ROUTED: &str = "198.51.100.1";

impl Plant {
    fn start() -> Self {
        let site = LanCluster::start(2, 1, &[], &[]);
        let switch = End {
            namespace: Namespace::from(File::open(site.lan.namespace()).unwrap()).into(),
            address: site.lan.address().parse().unwrap(),
        };
        switch.run(&format!(
            "ip address add {ROUTED}/32 dev lo; ip route add 224.0.0.0/4 dev switch"
        ));
        let mut dnsmasq = site.lan.command(Path::new("/usr/sbin/dnsmasq"));
        dnsmasq.args([
            "--keep-in-foreground",
            "--conf-file=/dev/null",
            "--pid-file=",
            "--user=root",
            "--no-resolv",
            "--no-hosts",
        ]);
        dnsmasq.args([
            "--dhcp-range=192.168.99.100,192.168.99.150,2m",
            "--dhcp-option=option:T1,4",
            "--no-ping",
            "--leasefile-ro",
        ]);
        // This route covers the addresses of pods and Services.
        dnsmasq.args([
            "--dhcp-option=option:classless-static-route,10.0.0.0/8,192.168.99.254",
            "--address=/test/192.0.2.1",
        ]);
        dnsmasq.arg(format!(
            "--log-facility={}",
            site.cluster.path("dnsmasq.log").display()
        ));
        Self {
            _dnsmasq: Background(dnsmasq.spawn().unwrap()),
            switch,
            site,
        }
    }

    fn cluster(&self) -> &ControlPlane {
        &self.site.cluster
    }

    fn node(&self, index: usize) -> End {
        end(
            self.cluster().agents[index].pid(),
            &self.site.machines[index].address(),
        )
    }

    fn dhcp_log(&self) -> String {
        fs::read_to_string(self.cluster().path("dnsmasq.log")).unwrap()
    }

    fn define(&self, name: &str, config: &Value) {
        self.cluster().apply(&format!(
            "{{apiVersion: k8s.cni.cncf.io/v1, kind: NetworkAttachmentDefinition, metadata: {{name: {name}}}, spec: {{config: '{config}'}}}}"
        ));
    }

    /// A web server whose first act is to log its addresses.
    fn deploy(&self, name: &str, networks: &str) {
        self.cluster().apply(&format!(
            "
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}, annotations: {{{NETWORKS}: '{networks}'}}}}
    spec:
      containers: [{{name: main, image: '{WEB_V1}', command: [sh, -c, 'busybox ip address; exec /start']}}]
"
        ));
    }

    /// The Deployment's only pod, unless it has the name `former`.
    fn attached(&self, app: &str, former: &str) -> Attached {
        let cluster = self.cluster();
        let (pod, status) = cluster.watch_pods(
            &format!("app={app}"),
            "a pod has its network-status",
            SOON,
            |pods| {
                let [pod] = <[Value; 1]>::try_from(pods).ok()?;
                let status: Value =
                    serde_json::from_str(pod["metadata"]["annotations"][NETWORK_STATUS].as_str()?).ok()?;
                (pod["metadata"]["name"] != former).then_some((pod, status))
            },
        );
        let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
        let node = cluster
            .agents
            .iter()
            .position(|agent| pod["spec"]["nodeName"] == agent.name)
            .unwrap();
        let eth0 = ready(cluster, &self.site.machines[node], "default", &name);
        let net1 = End {
            address: status[1]["ips"][0].as_str().unwrap().parse().unwrap(),
            ..eth0.clone()
        };
        until("the command has begun with the address", || {
            cluster
                .ok(&["logs", &name])
                .contains(&format!(" {}/24", net1.address))
        });
        Attached {
            name,
            node,
            eth0,
            net1,
            mac: status[1]["mac"].as_str().unwrap().to_owned(),
        }
    }

    fn is_served_at(&self, address: &str) -> bool {
        self.switch.run(&format!(
            "curl -sg --noproxy '*' -m 2 http://{address}:8080/version"
        )) == "v1"
    }

    fn wait_for_warning(&self, text: &str) {
        until(text, || self.cluster().skep(&["status"]).stdout.contains(text));
    }
}
