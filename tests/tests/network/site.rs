//! Two machines: `client` and `plain/outsider` run on the first, `web` on the second.

use std::{net::SocketAddr, time::Duration};

use skep_net_kernel::Namespace;
use skep_tests::{ControlPlane, Host, Lan, Machine, WEB_V1, eventually};

use super::sockets::End;

pub(crate) const SOON: Duration = Duration::from_secs(120);
pub(crate) const ECHO: u16 = 7000;
/// Another echo server, which accepts plaintext in the strict mode.
pub(crate) const PERMISSIVE: u16 = 7001;
pub(crate) const NODE_PORT: u16 = 30007;
pub(crate) const METRICS: u16 = 9100;

pub(crate) const OBJECTS: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: plain}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{name: echo, port: 7, targetPort: 7000, nodePort: 30007}, {name: http, port: 80, targetPort: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec: {defaultBackend: {service: {name: web, port: {name: http}}}}
";

/// The machines are declared after the cluster, so that their engines end after the agents.
pub(crate) struct Site {
    pub(crate) client: End,
    pub(crate) outsider: End,
    pub(crate) web: End,
    pub(crate) nodes: [End; 2],
    /// The Service of `web`'s echo server.
    pub(crate) service: SocketAddr,
    /// Its address depends on the pod CIDR that the test has got.
    pub(crate) resolver: SocketAddr,
    pub(crate) cluster: ControlPlane,
    pub(crate) machines: [Machine; 2],
    pub(crate) lan: Lan,
}

impl Site {
    /// Without mutual TLS.
    pub(crate) fn start() -> Self {
        let lan = Lan::new();
        let machines = [0, 1].map(|index| lan.machine(index));
        let mut cluster = ControlPlane::in_lan(&lan);
        cluster.add_server(&machines[0], &[]);
        let nodes = machines.each_ref().map(|machine| {
            let flags = [
                "--metrics-interval=1s",
                &format!("--metrics-listen=127.0.0.1:{METRICS}"),
            ];
            let index = cluster.add_agent(machine, &machine.engine.host(), &flags);
            end(cluster.agents[index].pid(), &machine.address())
        });
        cluster.apply(OBJECTS);
        let pods = [
            ("default", "client", 0),
            ("plain", "outsider", 0),
            ("default", "web", 1),
        ];
        for (namespace, name, node) in pods {
            cluster.apply(&pod(namespace, name, &cluster.agents[node].name, ""));
        }
        let [client, outsider, web] =
            pods.map(|(namespace, name, node)| ready(&cluster, &machines[node], namespace, name));
        outsider.serve(ECHO);
        web.serve(ECHO);
        web.serve(PERMISSIVE);
        let cluster_ip = cluster.ok(&["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
        let service = SocketAddr::new(cluster_ip.trim().parse().unwrap(), 7);
        let dns = cluster.ok(&[
            "get",
            "-n",
            "kube-system",
            "service/kube-dns",
            "-o",
            "jsonpath={.spec.clusterIP}",
        ]);
        until("the Service is reached", || client.echo(service).is_ok());
        Self {
            client,
            outsider,
            web,
            nodes,
            service,
            resolver: SocketAddr::new(dns.trim().parse().unwrap(), 53),
            cluster,
            machines,
            lan,
        }
    }

    pub(crate) fn label(&self, mode: &str) {
        self.cluster.ok(&[
            "label",
            "--overwrite",
            "namespace/default",
            &format!("skep.io/mtls={mode}"),
        ]);
    }

    /// Whether a message from `client` through the Service is unreadable outside the pods; `None` if it is not echoed.
    pub(crate) fn is_encrypted(&self) -> Option<bool> {
        let text = "card number 4711";
        let mut echo = self.client.echo(self.service).ok()?;
        let mut is_echoed = false;
        let is_overheard = self.nodes[1].captures(text, || is_echoed = echo.repeats(text));
        is_echoed.then_some(!is_overheard)
    }

    pub(crate) fn wait_for_event(&self, pod: &str, text: &str) {
        until(text, || self.cluster.ok(&["events", "--for", pod]).contains(text));
    }
}

pub(crate) fn until(what: &str, mut condition: impl FnMut() -> bool) {
    eventually(what, SOON, || condition().then_some(()));
}

/// A web server with a ServiceAccount of its name.
pub(crate) fn pod(namespace: &str, name: &str, node: &str, init_container: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {name}, namespace: {namespace}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: {name}, namespace: {namespace}, labels: {{app: {name}}}, annotations: {{skep.io/mtls-permissive-ports: '{PERMISSIVE}'}}}}
spec:
  nodeName: {node}
  serviceAccountName: {name}
  initContainers: [{init_container}]
  containers:
  - name: main
    image: '{WEB_V1}'
    imagePullPolicy: Never
    readinessProbe: {{httpGet: {{port: 8080, path: /ready}}, periodSeconds: 1, timeoutSeconds: 20}}
"
    )
}

pub(crate) fn ready(cluster: &ControlPlane, machine: &Machine, namespace: &str, name: &str) -> End {
    let pod = format!("pod/{name}");
    cluster.ok(&[
        "wait",
        "-n",
        namespace,
        "--for=condition=Ready",
        &pod,
        "--timeout=120s",
    ]);
    let address = cluster.ok(&["get", "-n", namespace, &pod, "-o", "jsonpath={.status.podIP}"]);
    let containers =
        machine
            .engine
            .docker_lines(&["ps", "-q", "--filter", &format!("label=skep.io/pod-name={name}")]);
    let pid = machine
        .engine
        .docker_lines(&["inspect", "--format", "{{.State.Pid}}", &containers[0]]);
    end(pid[0].parse().unwrap(), address.trim())
}

pub(crate) fn end(pid: u32, address: &str) -> End {
    End {
        namespace: Namespace::of_process(pid).unwrap().into(),
        address: address.parse().unwrap(),
    }
}
