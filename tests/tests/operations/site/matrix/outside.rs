//! [`Service`]: the programs at the switch that a site depends on. All are the real ones, except the webhook.

use std::fs;

use skep_tests::{Background, Site};

const DNSMASQ: &str =
    "dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --user=root --no-resolv --no-hosts";

/// The files that the programs need.
const FILES: &str = r#"[ -e tls.crt ] && exit
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=outside \
  -addext subjectAltName=IP:192.168.99.254 -addext basicConstraints=CA:FALSE
echo '{version: "0.1", storage: {inmemory: {}}, http: {addr: ":5000"}}' >registry.yaml
echo '{"pebble": {"listenAddress": ":14000", "certificate": "tls.crt", "privateKey": "tls.key"}}' >pebble.json
echo 'listener "tcp" { address = "192.168.99.254:8300" tls_cert_file = "tls.crt" tls_key_file = "tls.key" }' >vault.hcl
git init -qb main git/shop; mkdir -p www/cgi-bin
printf '#!/bin/sh\nGIT_PROJECT_ROOT=%s/git GIT_HTTP_EXPORT_ALL=1 exec git http-backend\n' "$PWD" >www/cgi-bin/git; chmod +x www/cgi-bin/git"#;

const COMMIT: &str = "cd /mnt/git/shop; price=$RANDOM$RANDOM
echo \"{apiVersion: v1, kind: ConfigMap, metadata: {name: prices}, data: {price: '$price'}}\" >prices.yaml
git add .; git -c user.name=ci -c user.email=ci@example.com commit -qm next";

const WRITE_PASSWORD: &str = r#"password=$RANDOM$RANDOM
curl -sfm 10 --noproxy '*' --cacert /mnt/tls.crt -H 'X-Vault-Token: root' -d "{\"data\": {\"password\": \"$password\"}}" https://192.168.99.254:8300/v1/secret/data/db"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    NameServer,
    Dhcp,
    Registry,
    Git,
    Vault,
    Acme,
    Webhook,
}

impl Service {
    pub(super) const ALL: [Self; 7] = [
        Self::NameServer,
        Self::Dhcp,
        Self::Registry,
        Self::Git,
        Self::Vault,
        Self::Acme,
        Self::Webhook,
    ];

    /// Starts the program, and has the cluster use it.
    pub(super) fn start(self, site: &Site) -> Background {
        fs::write(site.shared("webhook.py"), include_str!("webhook.py")).expect("a writable directory");
        assert_eq!(site.outside(FILES).code, 0);
        match self {
            Self::Vault => site.provide("vault/bin/vault"),
            Self::Acme => site.provide("pebble/bin/pebble"),
            _ => {}
        }
        let program = site.serve_outside(&format!("sh -c 'echo $$ >{self:?}.pid; exec {}'", self.program()));
        site.until(1, &format!("ca=$(base64 -w0 /mnt/tls.crt)\n{}", self.set_up()));
        program
    }

    pub(super) fn port(self) -> u16 {
        match self {
            Self::NameServer => 53,
            Self::Dhcp => 67,
            Self::Registry => 5000,
            Self::Git => 8000,
            Self::Vault => 8300,
            Self::Acme => 14000,
            Self::Webhook => 8443,
        }
    }

    /// See [`super::Cell::marks`].
    pub(super) fn marks(self) -> &'static [&'static str] {
        match self {
            Self::NameServer => &["NameServersFailing"],
            Self::Dhcp => &["DHCP"],
            Self::Registry => &["192.168.99.254:5000"],
            Self::Git => &["ApplicationFailing"],
            Self::Vault => &["SecretStale"],
            Self::Acme => &["CertificateNotRenewed"],
            Self::Webhook => &["WebhookFailing"],
        }
    }

    /// Commands of the client that need the service. They replace nothing that is stuck, as a person would.
    pub(super) fn action(self) -> String {
        let soon =
            |condition: &str| format!("SECONDS=0; until {condition}; do [ $SECONDS -lt 30 ]; sleep 1; done");
        let restart = |name: &str| {
            let wait = format!("timeout 30 skep rollout status deployment/{name}");
            format!("{wait}; skep rollout restart deployment/{name}; {wait}")
        };
        match self {
            Self::NameServer => {
                "curl -sfm 8 --noproxy '*' 192.168.99.200:8080/cgi-bin/outside | grep ok".to_owned()
            }
            Self::Dhcp => restart("sensor"),
            Self::Registry => restart("pulled"),
            Self::Git => format!(
                "{COMMIT}; {}",
                soon("skep get configmap prices -o yaml | grep $price")
            ),
            // The password may have been changed just before the outage.
            Self::Vault => format!(
                "{WRITE_PASSWORD}; {}",
                soon("skep get secret db -o yaml | grep $(printf $password | base64)")
            ),
            Self::Acme => {
                let wait = "skep wait --for=condition=Ready certificate/shop --timeout 30s";
                format!(
                    "{wait}; skep delete certificate/shop secret/shop; skep apply -f /mnt/certificate.yaml; {wait}"
                )
            }
            Self::Webhook => "skep annotate configmap checked --overwrite number=$RANDOM".to_owned(),
        }
    }

    fn program(self) -> String {
        match self {
            Self::NameServer => format!("{DNSMASQ} --address=/test/192.0.2.1"),
            Self::Dhcp => format!(
                "{DNSMASQ} --port=0 --no-ping --leasefile-ro --dhcp-range=192.168.99.20,192.168.99.190,2m"
            ),
            Self::Registry => "docker-registry serve registry.yaml".to_owned(),
            Self::Git => "busybox httpd -f -p 8000 -h www".to_owned(),
            Self::Vault => {
                "env HOME=. vault server -dev -dev-root-token-id=root -dev-no-store-token -config vault.hcl"
                    .to_owned()
            }
            Self::Acme => {
                "env PEBBLE_VA_ALWAYS_VALID=1 PEBBLE_VA_NOSLEEP=1 pebble -config pebble.json".to_owned()
            }
            Self::Webhook => "python3 webhook.py".to_owned(),
        }
    }

    /// Is repeated until the program listens. `$ca` is its certificate.
    fn set_up(self) -> String {
        let apply = |documents: &[&str]| format!("skep apply -f - <<END\n{}\nEND", documents.join("\n---\n"));
        match self {
            Self::NameServer => apply(&[
                r#"{apiVersion: v1, kind: ConfigMap, metadata: {name: kube-dns, namespace: kube-system}, data: {upstreamNameservers: '["192.168.99.254"]'}}"#,
            ]),
            Self::Dhcp => apply(&[
                r#"{apiVersion: k8s.cni.cncf.io/v1, kind: NetworkAttachmentDefinition, metadata: {name: plant},
                  spec: {config: '{"type": "macvlan", "master": "eth0", "ipam": {"type": "dhcp"}}'}}"#,
                &deployment("sensor", "k8s.v1.cni.cncf.io/networks: plant", "image: '$IMAGE'"),
            ]),
            Self::Registry => format!(
                "image=192.168.99.254:5000/shop:1; docker tag $IMAGE $image; docker push $image\n{}",
                apply(&[&deployment("pulled", "", "image: '$image', imagePullPolicy: Always")])
            ),
            Self::Git => format!(
                "{COMMIT}; skep app add prices --git http://192.168.99.254:8000/cgi-bin/git/shop/.git --interval 5s --wait=false"
            ),
            Self::Vault => format!(
                "{WRITE_PASSWORD}\n{}",
                apply(&[
                    "{apiVersion: v1, kind: Secret, metadata: {name: vault, namespace: kube-system}, stringData: {token: root}}",
                    "{apiVersion: skep.io/v1, kind: SecretSource, metadata: {name: vault}, spec: {namespaces: [default],
                      vault: {server: 'https://192.168.99.254:8300', caBundle: $ca, tokenSecretRef: {namespace: kube-system, name: vault, key: token}}}}",
                    "{apiVersion: skep.io/v1, kind: ExternalSecret, metadata: {name: db}, spec: {source: vault, refreshInterval: 5s, data: [{path: db}]}}",
                ])
            ),
            Self::Acme => format!(
                "curl -sfk --noproxy '*' https://192.168.99.254:14000/dir; echo '{}' >/mnt/certificate.yaml\n{}\nskep apply -f /mnt/certificate.yaml",
                "{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: shop}, spec: {secretName: shop, dnsNames: [shop.test], issuerRef: {name: pebble, kind: ClusterIssuer}}}",
                apply(&["{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: pebble}, spec: {acme: {server: 'https://192.168.99.254:14000/dir',
                  caBundle: $ca, privateKeySecretRef: {name: pebble}, solvers: [{http01: {ingress: {}}}]}}}"])
            ),
            Self::Webhook => apply(&[
                "{apiVersion: v1, kind: ConfigMap, metadata: {name: checked, labels: {checked: 'yes'}}}",
                "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: shop}, webhooks: [{name: check.shop.test,
                  sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: 'https://192.168.99.254:8443/', caBundle: $ca},
                  objectSelector: {matchLabels: {checked: 'yes'}}, rules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}]}]}",
            ]),
        }
    }
}

fn deployment(name: &str, annotations: &str, image: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{strategy: {{type: Recreate}}, selector: {{matchLabels: {{app: {name}}}}},
          template: {{metadata: {{labels: {{app: {name}}}, annotations: {{{annotations}}}}},
            spec: {{terminationGracePeriodSeconds: 1, containers: [{{name: main, {image}, command: [sleep, '9999']}}]}}}}}}}}"
    )
}
