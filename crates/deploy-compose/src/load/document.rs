//! A project as `docker compose config` shows it: with defaults, implied dependencies and the engine's names, without unused parts.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json, json};

use super::{Project, consistency::implied_dependencies, print::Printer};
use crate::{files, node::Node, units};

impl Project {
    /// The project as one Compose document, for YAML.
    pub fn document(&self) -> Json {
        self.print(true)
    }

    /// The document as Compose prints it in JSON: with some empty fields, and with `x-` keys at the top level only.
    pub fn json_document(&self) -> Json {
        let mut document = self.print(false);
        for network in values(&mut document, "/networks") {
            set_default(network, "ipam", json!({}));
        }
        for service in values(&mut document, "/services") {
            set_default(service, "command", Json::Null);
            set_default(service, "entrypoint", Json::Null);
            if let Some(deploy) = service.get_mut("deploy") {
                set_default(deploy, "resources", json!({}));
                set_default(deploy, "placement", json!({}));
            }
            for rule in values(service, "/develop/watch") {
                set_default(&mut rule["exec"], "command", Json::Null);
            }
        }
        document
    }

    fn print(&self, extensions: bool) -> Json {
        let printer = Printer {
            directory: &self.directory,
            extensions,
        };
        let mut document = printer.file(&self.root);
        remove(&mut document, "version");
        document["name"] = self.name.as_str().into();
        for (name, node) in self.root["services"].entries() {
            complete_service(&mut document["services"][name], node);
        }
        for section in ["networks", "volumes", "secrets", "configs"] {
            self.complete_section(&mut document, section);
        }
        for (key, volume) in self.root["volumes"].entries() {
            let device = &volume["driver_opts"]["device"];
            let is_bound = volume["driver"].str() == "local" && volume["driver_opts"]["o"].str() == "bind";
            if is_bound && device.is_set() && document["volumes"].get(key).is_some() {
                document["volumes"][key]["driver_opts"]["device"] = printer.path(device);
            }
        }
        document
    }

    /// Keeps the definitions that services use, and names them.
    fn complete_section(&self, document: &mut Json, section: &str) {
        let mut defined = remove(document, section);
        let mut kept = Map::new();
        let services = document["services"].as_object().into_iter().flat_map(Map::values);
        let used: BTreeSet<&str> = services.flat_map(|service| used(service, section)).collect();
        for key in used {
            let mut definition = remove(&mut defined, key);
            let name = match definition["external"].as_bool() {
                Some(true) => key.to_owned(),
                _ => format!("{}_{key}", self.name),
            };
            set_default(&mut definition, "name", name.into());
            kept.insert(key.to_owned(), definition);
        }
        if !kept.is_empty() {
            document[section] = kept.into();
        }
    }
}

/// The keys of a section that a service refers to.
fn used<'a>(service: &'a Json, section: &str) -> impl Iterator<Item = &'a str> {
    let keys = service[section].as_object().into_iter().flat_map(Map::keys);
    let lists = [&service[section], &service["build"][section]];
    let items = lists.into_iter().filter_map(Json::as_array).flatten();
    let named = items.filter(|item| item["type"].is_null() || item["type"] == "volume");
    keys.map(String::as_str)
        .chain(named.filter_map(|item| item["source"].as_str()))
}

fn complete_service(service: &mut Json, node: &Node) {
    if !node["network_mode"].or(&node["provider"]).is_set() {
        set_default(service, "networks", json!({"default": null}));
    }
    if service["pull_policy"] == "if_not_present" {
        service["pull_policy"] = "missing".into();
    }
    if let Some(scale) = node["scale"].number().filter(|_| node["deploy"].is_set()) {
        set_default(&mut service["deploy"], "replicas", scale.into());
    }
    complete_dependencies(service, node);
    complete_mounts(service);
    if let Some(build) = service.get_mut("build") {
        complete_build(build);
    }
    values(service, "/gpus").for_each(complete_device);
    values(service, "/deploy/resources/reservations/devices").for_each(complete_device);
    rewrite(service, "ports", ports);
    rewrite(service, "expose", |port| vec![exposed(port)]);
    rewrite(service, "label_file", |file| vec![file["path"].clone()]);
    rewrite(service, "dns", |server| {
        Vec::from_iter((server != "").then(|| server.clone()))
    });
    sort_hosts(service);
}

fn complete_dependencies(service: &mut Json, node: &Node) {
    for (name, _, restart) in implied_dependencies(node) {
        let dependency = if restart {
            json!({"restart": true})
        } else {
            json!({})
        };
        set_default(&mut service["depends_on"], name, dependency);
    }
    for dependency in values(service, "/depends_on") {
        set_default(dependency, "condition", "service_started".into());
        set_default(dependency, "required", true.into());
    }
}

fn complete_mounts(service: &mut Json) {
    for mount in values(service, "/volumes") {
        if let Some(target) = mount["target"].as_str().filter(|target| target.starts_with('/')) {
            mount["target"] = files::join("/", target).into();
        }
        if mount["bind"]["create_host_path"] == true {
            remove(&mut mount["bind"], "create_host_path");
        }
    }
    for secret in values(service, "/secrets") {
        let target = format!("/run/secrets/{}", text(&secret["source"]));
        set_default(secret, "target", target.into());
    }
}

fn complete_build(build: &mut Json) {
    if build.get("dockerfile_inline").is_none() {
        set_default(build, "dockerfile", "Dockerfile".into());
    }
    if let Json::Object(keys) = remove(build, "ssh") {
        let item = |(id, path)| format!("{id}={}", text(path)).trim_end_matches('=').to_owned();
        build["ssh"] = keys.iter().map(item).collect();
    }
    sort_hosts(build);
}

fn complete_device(device: &mut Json) {
    match (text(&device["count"]), device.get("device_ids")) {
        ("all", _) | ("", None) => device["count"] = json!(-1),
        (count, _) => {
            if let Ok(count) = count.parse::<u32>() {
                device["count"] = count.into();
            }
        }
    }
}

/// An item for each port of a range.
fn ports(port: &Json) -> Vec<Json> {
    let targets = units::ports(text(&port["target"])).into_iter().flatten();
    let published = units::ports(text(&port["published"])).ok();
    let mut published = published.filter(|published| published.len() == targets.clone().count());
    let single = |target: u16| {
        let mut port = port.clone();
        port["target"] = target.into();
        if let Some(number) = published.as_mut().and_then(Iterator::next) {
            port["published"] = number.to_string().into();
        }
        set_default(&mut port, "mode", "ingress".into());
        set_default(&mut port, "protocol", "tcp".into());
        port
    };
    targets.clone().map(single).collect()
}

fn exposed(port: &Json) -> Json {
    let published = port["published"].as_str().map(|port| format!("{port}:"));
    let protocol = port["protocol"].as_str().map(|protocol| format!("/{protocol}"));
    let target = Some(text(&port["target"]).to_owned());
    String::from_iter([published, target, protocol].into_iter().flatten()).into()
}

/// Rewrites `extra_hosts` as sorted items `HOST=ADDRESS`.
fn sort_hosts(record: &mut Json) {
    rewrite(record, "extra_hosts", |line| {
        let line = text(line);
        let (host, addresses) = line
            .split_once('=')
            .or(line.split_once(':'))
            .unwrap_or((line, ""));
        let item = |address: &str| format!("{host}={}", address.trim_matches(['[', ']'])).into();
        addresses.split(',').map(item).collect()
    });
    if let Some(Json::Array(hosts)) = record.get_mut("extra_hosts") {
        hosts.sort_by(|one, other| text(one).cmp(text(other)));
    }
}

/// Replaces each item of a list by any number of items.
fn rewrite(record: &mut Json, key: &str, replace: impl Fn(&Json) -> Vec<Json>) {
    if let Some(Json::Array(items)) = record.get_mut(key) {
        *items = items.iter().flat_map(replace).collect();
        if items.is_empty() {
            remove(record, key);
        }
    }
}

/// The items of the list or mapping at a JSON pointer.
fn values<'a>(json: &'a mut Json, pointer: &str) -> impl Iterator<Item = &'a mut Json> {
    let values: Vec<_> = match json.pointer_mut(pointer) {
        Some(Json::Array(items)) => items.iter_mut().collect(),
        Some(Json::Object(fields)) => fields.values_mut().collect(),
        _ => Vec::new(),
    };
    values.into_iter()
}

fn set_default(record: &mut Json, key: &str, value: Json) {
    if record.is_null() || record.is_object() && record.get(key).is_none() {
        record[key] = value;
    }
}

fn remove(record: &mut Json, key: &str) -> Json {
    let removed = record.as_object_mut().and_then(|fields| fields.remove(key));
    removed.unwrap_or_default()
}

fn text(json: &Json) -> &str {
    json.as_str().unwrap_or_default()
}
