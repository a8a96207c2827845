//! Writes Gateways and routes that serve what Ingresses serve, and names what does not carry over.
//!
//! Each host gets listeners of its own, so that its requests never fall to the routes of a wildcard, as with Ingresses. A route whose
//! Ingress has a guard without a counterpart answers 500 until somebody has edited it.

mod hosts;
mod options;
mod rules;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use skep_api::{
    HttpIngressPath, Ingress, ObjectKey, PathType, Service,
    admit::{self, Validation},
    custom::Catalog,
    format,
};

use self::{hosts::Hosts, options::Options, rules::VirtualHost};
use crate::{GROUP, GatewayKind};

/// The most rules that the schema allows in a route.
const RULES_MAX: usize = 16;

/// The result of [`ingresses`].
#[derive(Debug, Default)]
pub struct Conversion {
    /// The documents: Gateways, grants, routes.
    pub objects: Vec<Value>,
    /// One line for each difference.
    pub notes: Notes,
}

/// Differences between the Ingresses and their routes, without repetitions.
#[derive(Debug, Default)]
pub struct Notes(pub BTreeSet<String>);

impl Notes {
    fn add(&mut self, ingress: &Ingress, text: impl AsRef<str>) {
        let text = text.as_ref().replace(char::is_control, " ");
        self.0
            .insert(format!("Ingress {}: {text}", ingress.metadata.key()));
    }
}

/// Converts valid Ingresses with namespaces. `services` give the numbers of named ports; `gateway` is the key of the Gateway to write.
pub fn ingresses(ingresses: &[Ingress], services: &[Service], gateway: &ObjectKey) -> Conversion {
    // Of two with one name, `apply` would keep the last.
    let by_key = BTreeMap::from_iter(ingresses.iter().map(|ingress| (ingress.metadata.key(), ingress)));
    let mut sorted = Vec::from_iter(by_key.into_values());
    sorted.sort_by_key(|ingress| (ingress.metadata.creation_timestamp, ingress.metadata.key()));
    let (canaries, mains): (Vec<_>, Vec<_>) = sorted
        .into_iter()
        .partition(|ingress| options::is_on(ingress, "canary"));
    let mut notes = Notes::default();
    let all = Vec::from_iter(mains.iter().map(|ingress| Options::read(ingress, &mut notes)));
    let classes = BTreeSet::from_iter(mains.iter().filter_map(|ingress| ingress.class()));
    if classes.len() > 1 {
        notes.0.insert(format!("the classes {} share one Gateway and its address: convert them one by one, if some hosts are internal", Vec::from_iter(classes).join(", ")));
    }
    let hosts = Hosts::of(&mains, gateway, &mut notes);
    let mut writer = Writer {
        services: services
            .iter()
            .map(|service| (service.metadata.key(), service))
            .collect(),
        canaries: &canaries,
        hosts: &hosts,
        objects: hosts.objects(&mains, &mut notes),
        names: BTreeSet::new(),
        closed: closed_hosts(&all),
        taken: BTreeMap::new(),
        merged: BTreeSet::new(),
        notes,
    };
    let mut virtual_hosts = Vec::from_iter(all.iter().flat_map(|options| writer.virtual_hosts(options)));
    // A default backend gets only what no Ingress has a path for.
    for virtual_host in &mut virtual_hosts {
        writer.add_default(virtual_host);
    }
    virtual_hosts
        .iter()
        .for_each(|virtual_host| writer.write(virtual_host));
    mains
        .iter()
        .for_each(|ingress| writer.write_www_redirects(ingress));
    writer.finish()
}

/// The hosts that are closed as a whole. Patterns and string prefixes match other paths as routes, so a guarded path could fall to an
/// open rule of another Ingress.
fn closed_hosts(all: &[Options<'_>]) -> BTreeSet<String> {
    let mut guarded = BTreeSet::new();
    let mut inexact = BTreeSet::new();
    for options in all {
        let ingress = options.ingress;
        let is_guarded = !options.lost_guards.is_empty();
        for host in hosts::of_rules(ingress) {
            let is_loose = |path: &HttpIngressPath| {
                path.path_type == PathType::ImplementationSpecific && path.path.len() > 1
            };
            if ingress.has_regex_paths() || is_guarded && rules::paths(ingress, &host).any(is_loose) {
                inexact.insert(host.clone());
            }
            guarded.extend(is_guarded.then_some(host));
        }
    }
    &guarded & &inexact
}

struct Writer<'a> {
    services: BTreeMap<ObjectKey, &'a Service>,
    canaries: &'a [&'a Ingress],
    hosts: &'a Hosts,
    objects: Vec<Value>,
    names: BTreeSet<ObjectKey>,
    /// See [`closed_hosts`].
    closed: BTreeSet<String>,
    /// The owner of each path, by host, exactness and path.
    taken: BTreeMap<(String, bool, String), ObjectKey>,
    /// The hosts and paths of canaries that have found their Ingress.
    merged: BTreeSet<(ObjectKey, String, String)>,
    notes: Notes,
}

impl<'a> Writer<'a> {
    fn virtual_hosts(&mut self, options: &'a Options<'a>) -> Vec<VirtualHost<'a>> {
        let ingress = options.ingress;
        let mut virtual_hosts = Vec::new();
        for host in hosts::of_rules(ingress) {
            if host.starts_with('*') {
                self.notes
                    .add(ingress, format!("{host} also takes names with more labels"));
            }
            if ingress.spec.rules.is_empty() && self.hosts.has_names() {
                self.notes.add(ingress, "its default backend gets only the hosts that no Ingress names: their unknown paths get 404");
            }
            let mut paths = Vec::from_iter(rules::paths(ingress, &host).cloned());
            paths.retain(|path| match self.claim(ingress, &host, path) {
                Some(owner) => {
                    self.notes.add(
                        ingress,
                        format!(
                            "the path {host}{} is left out: Ingress {owner} has it already",
                            path.path
                        ),
                    );
                    false
                }
                None => true,
            });
            virtual_hosts.push(VirtualHost { options, host, paths });
        }
        virtual_hosts
    }

    fn add_default(&mut self, virtual_host: &mut VirtualHost<'_>) {
        let ingress = virtual_host.options.ingress;
        let root = ingress
            .spec
            .default_backend
            .clone()
            .map(|backend| HttpIngressPath {
                path: "/".to_owned(),
                path_type: PathType::Prefix,
                backend,
            });
        virtual_host
            .paths
            .extend(root.filter(|root| self.claim(ingress, &virtual_host.host, root).is_none()));
    }

    /// Returns the Ingress that has the path already.
    fn claim(&mut self, ingress: &Ingress, host: &str, path: &HttpIngressPath) -> Option<ObjectKey> {
        let is_exact = path.path_type == PathType::Exact;
        let text = if is_exact {
            &path.path
        } else {
            path.path.trim_end_matches('/')
        };
        let location = (host.to_owned(), is_exact, text.to_owned());
        let owner = self.taken.get(&location).cloned();
        self.taken
            .entry(location)
            .or_insert_with(|| ingress.metadata.key());
        owner
    }

    fn write(&mut self, virtual_host: &VirtualHost<'_>) {
        let ingress = virtual_host.options.ingress;
        let hosts = self.hosts;
        for host in hosts.names_of(&virtual_host.host) {
            if hosts.is_passed_through(host) {
                self.write_passthrough(virtual_host, host);
                continue;
            }
            let rules = self.rules(virtual_host);
            let mut schemes = hosts.schemes(host);
            if hosts.has_certificate(host) && virtual_host.options.redirects_to_https() {
                schemes = &["https"];
                let filters = virtual_host
                    .options
                    .around(options::redirect(json!({ "scheme": "https", "statusCode": 308 })));
                let upgrade = |rule: &Value| json!({ "matches": rule["matches"], "filters": filters });
                let upgrades = Vec::from_iter(rules.iter().map(upgrade));
                self.route(
                    GatewayKind::HttpRoute,
                    (ingress, "-to-https"),
                    (host, &["http"]),
                    &upgrades,
                );
            }
            self.route(GatewayKind::HttpRoute, (ingress, ""), (host, schemes), &rules);
        }
    }

    fn write_passthrough(&mut self, virtual_host: &VirtualHost<'_>, host: &str) {
        let ingress = virtual_host.options.ingress;
        let path = virtual_host
            .paths
            .iter()
            .find(|path| path.path == "/")
            .or(virtual_host.paths.first());
        let backend = path.and_then(|path| self.backend(ingress, &path.backend));
        match backend.filter(|_| {
            options::is_on(ingress, "ssl-passthrough") && virtual_host.options.lost_guards.is_empty()
        }) {
            Some(backend) => {
                self.route(
                    GatewayKind::TlsRoute,
                    (ingress, ""),
                    (host, &["https"]),
                    &[json!({ "backendRefs": [backend] })],
                );
                self.notes.add(
                    ingress,
                    format!("{host} is served by TLS only: requests in plain HTTP get 404"),
                );
            }
            None => self.notes.add(
                ingress,
                format!("{host} gets no route: its TLS is passed through, which has no paths and no guards"),
            ),
        }
    }

    fn write_www_redirects(&mut self, ingress: &Ingress) {
        for alias in ingress
            .aliases()
            .iter()
            .filter(|alias| alias.redirects && !self.hosts.has_rules(&alias.name))
        {
            let rule = json!({ "filters": [options::redirect(json!({ "hostname": alias.host, "statusCode": 308 }))] });
            self.route(
                GatewayKind::HttpRoute,
                (ingress, "-www"),
                (&alias.name, self.hosts.schemes(&alias.name)),
                &[rule],
            );
        }
    }

    fn route(
        &mut self,
        kind: GatewayKind,
        (ingress, suffix): (&Ingress, &str),
        (host, schemes): (&str, &[&str]),
        rules: &[Value],
    ) {
        let meta = &ingress.metadata;
        let start: String = meta.name.chars().take(200).collect();
        let base = format!("{}{suffix}", start.trim_end_matches(['.', '-']));
        for rules in rules.chunks(RULES_MAX) {
            let numbered = (2..).map(|number| format!("{base}-{number}"));
            let mut names = [base.clone()].into_iter().chain(numbered);
            let name = names
                .find(|name| self.names.insert(ObjectKey::new(&meta.namespace, name)))
                .expect("numbers do not end");
            let parents = Vec::from_iter(
                schemes
                    .iter()
                    .map(|scheme| self.hosts.parent(host, scheme, &meta.namespace)),
            );
            let mut route = document(
                kind,
                &ObjectKey::new(&meta.namespace, name),
                json!({ "parentRefs": parents, "rules": rules }),
            );
            if !host.is_empty() {
                route["spec"]["hostnames"] = json!([host]);
            }
            self.objects.push(route);
        }
    }

    /// Ingresses take more values than routes do, such as any method for CORS.
    fn note_refusals(&mut self) {
        let mut catalog = Catalog::default();
        catalog.add_bundled(format::NEWEST);
        for object in &self.objects {
            let errors = admit::decode_in(&catalog, object.clone(), None, Validation::Strict).err();
            let [kind, namespace, name] =
                ["/kind", "/metadata/namespace", "/metadata/name"].map(|location| {
                    object
                        .pointer(location)
                        .and_then(Value::as_str)
                        .unwrap_or_default()
                });
            let lines = errors.into_iter().flatten().map(|error| {
                format!("{kind} {namespace}/{name} has to be edited before it is applied: {error}")
            });
            self.notes
                .0
                .extend(lines.map(|line| line.replace(char::is_control, " ")));
        }
    }

    fn finish(mut self) -> Conversion {
        for (canary, host) in self.canaries.iter().flat_map(|canary| {
            hosts::of_rules(canary)
                .into_iter()
                .map(move |host| (canary, host))
        }) {
            for path in rules::paths(canary, &host).map(|path| &path.path) {
                if !self
                    .merged
                    .contains(&(canary.metadata.key(), host.clone(), path.clone()))
                {
                    self.notes.add(canary, format!("the path {host}{path} is left out: it is a canary's, and no Ingress of its namespace has it"));
                }
            }
        }
        self.note_refusals();
        Conversion {
            objects: self.objects,
            notes: self.notes,
        }
    }
}

fn document(kind: GatewayKind, key: &ObjectKey, spec: Value) -> Value {
    let mut document = json!({ "apiVersion": format!("{GROUP}/v1"), "kind": kind.as_str(), "metadata": { "name": key.name, "namespace": key.namespace } });
    document["spec"] = spec;
    document
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ingress(name: &str, options: &[&str], path: &str, r#type: &str) -> Ingress {
        let annotations = options
            .iter()
            .map(|option| (format!("{}{option}", Ingress::OPTION), json!("true")));
        let path = json!({ "path": path, "pathType": r#type, "backend": { "service": { "name": name, "port": { "number": 80 } } } });
        let metadata = json!({ "name": name, "namespace": "shop", "annotations": serde_json::Map::from_iter(annotations) });
        let spec = json!({ "rules": [{ "host": "shop.test", "http": { "paths": [path] } }] });
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap()
    }

    #[test]
    fn no_guarded_path_falls_to_an_open_route() {
        for (guarded, closes_host) in [
            (ingress("admin", &["limit-rps"], "/admin", "Prefix"), false),
            (
                ingress("admin", &["limit-rps"], "/admin", "ImplementationSpecific"),
                true,
            ),
            (
                ingress(
                    "admin",
                    &["limit-rps", "use-regex"],
                    "/admin/(?!help)",
                    "ImplementationSpecific",
                ),
                true,
            ),
        ] {
            let both = [guarded, ingress("web", &[], "/", "Prefix")];
            let objects = ingresses(&both, &[], &ObjectKey::new("shop", "front")).objects;
            let web = objects.iter().find(|object| object["metadata"]["name"] == "web");
            assert_eq!(web.unwrap().to_string().contains("NotConverted"), closes_host);
        }
    }
}
