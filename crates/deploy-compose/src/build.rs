//! The images that a project builds, as invocations of `docker build`.

use std::collections::BTreeMap;

use crate::{Project, files, node::Node};

/// Keys of `build` whose values, items or pairs are those of a flag.
const FLAGS: [(&str, &str); 17] = [
    ("args", "build-arg"),
    ("cache_from", "cache-from"),
    ("cache_to", "cache-to"),
    ("entitlements", "allow"),
    ("extra_hosts", "add-host"),
    ("isolation", "isolation"),
    ("labels", "label"),
    ("network", "network"),
    ("no_cache", "no-cache"),
    ("no_cache_filter", "no-cache-filter"),
    ("provenance", "provenance"),
    ("pull", "pull"),
    ("sbom", "sbom"),
    ("shm_size", "shm-size"),
    ("ssh", "ssh"),
    ("tags", "tag"),
    ("target", "target"),
];

/// An image that a project builds.
#[derive(Clone, Debug)]
pub struct Build {
    /// The image's tag in the local engine.
    pub image: String,
    /// The name is a service's `image`, not the default: a registry may have it.
    pub is_named: bool,
    /// The services that run it, by their names in the files.
    pub services: Vec<String>,
    /// When it is built.
    pub policy: BuildPolicy,
    /// The arguments of `docker build`.
    pub arguments: Vec<String>,
    /// The working directory of that command.
    pub directory: String,
    /// The inline Dockerfile, for the command's standard input.
    pub input: String,
    /// Environment variables with the build's secrets.
    pub variables: BTreeMap<String, String>,
}

/// The effect of `pull_policy` on building.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildPolicy {
    /// If the image is missing, and cannot be pulled.
    AfterPull,
    /// If it is missing.
    Missing,
    /// At each deployment.
    Always,
}

impl Project {
    /// The builds, each after those of the services that it depends on. Of several for one image, the first counts.
    pub fn builds(&self) -> Vec<Build> {
        let services = self.root["services"].entries();
        let mut left: Vec<_> = services
            .filter(|(_, service)| service["build"].is_set())
            .collect();
        let mut builds: Vec<Build> = Vec::new();
        while !left.is_empty() {
            let is_left = |key: &str| left.iter().any(|(other, _)| *other == key);
            let next = left.iter().position(|(_, service)| !needs(service).any(is_left));
            let (key, service) = left.remove(next.unwrap_or(0));
            let build = self.build(key, service);
            if builds.iter().all(|other| other.image != build.image) {
                builds.push(build);
            }
        }
        builds
    }

    /// A service's `image`, or else Compose's name for the image that it builds.
    pub fn image(&self, key: &str) -> String {
        let name = format!("{}-{}", self.name(), key.to_ascii_lowercase());
        let default = || name.trim_matches(['-', '_', '.']).to_owned();
        self.root["services"][key]["image"]
            .filled()
            .map_or_else(default, str::to_owned)
    }

    fn build(&self, key: &str, service: &Node) -> Build {
        let image = self.image(key);
        let build = &service["build"];
        let plain = |image: &str| image.strip_suffix(":latest").unwrap_or(image).to_owned();
        let users = self.root["services"]
            .keys()
            .filter(|other| plain(&self.image(other)) == plain(&image));
        let secrets = build["secrets"].items().iter();
        let variables = secrets.filter_map(|grant| {
            let name = self.root["secrets"][grant["source"].str()]["environment"].text()?;
            Some((name.to_owned(), self.variables.get(name)?.clone()))
        });
        Build {
            is_named: service["image"].filled().is_some(),
            services: users.map(str::to_owned).collect(),
            policy: match service["pull_policy"].str() {
                "build" => BuildPolicy::Always,
                "never" => BuildPolicy::Missing,
                _ => BuildPolicy::AfterPull,
            },
            arguments: self.arguments(&image, service),
            directory: self.directory().to_owned(),
            input: build["dockerfile_inline"].str().to_owned(),
            variables: variables.collect(),
            image,
        }
    }

    fn arguments(&self, image: &str, service: &Node) -> Vec<String> {
        let build = &service["build"];
        let mut flags = vec![("tag", image.to_owned())];
        for (key, flag) in FLAGS {
            flags.extend(values(&build[key]).into_iter().map(|value| (flag, value)));
        }
        flags.extend(dockerfile(build).map(|file| ("file", file)));
        let platforms = values(service["platform"].or(&build["platforms"]));
        flags.extend((!platforms.is_empty()).then(|| ("platform", platforms.join(","))));
        flags.extend(
            build["privileged"]
                .is_true()
                .then(|| ("allow", "security.insecure".to_owned())),
        );
        for (name, limit) in build["ulimits"].entries() {
            let [soft, hard] = ["soft", "hard"].map(|key| limit[key].or(limit).scalar().unwrap_or_default());
            flags.push(("ulimit", format!("{name}={soft}:{hard}")));
        }
        for (name, context) in build["additional_contexts"].entries() {
            let of_service = context
                .str()
                .strip_prefix("service:")
                .map(|key| format!("docker-image://{}", self.image(key)));
            flags.push((
                "build-context",
                format!("{name}={}", of_service.as_deref().unwrap_or(context.str())),
            ));
        }
        flags.extend(
            build["secrets"]
                .items()
                .iter()
                .map(|grant| ("secret", self.secret(grant))),
        );
        let flags = flags.into_iter().map(|(flag, value)| format!("--{flag}={value}"));
        flags
            .chain(["--", build["context"].str()].map(str::to_owned))
            .collect()
    }

    fn secret(&self, grant: &Node) -> String {
        let id = grant["target"].filled().unwrap_or(grant["source"].str());
        let secret = &self.root["secrets"][grant["source"].str()];
        match secret["environment"].text() {
            Some(variable) => format!("id={id},env={variable}"),
            None => format!("id={id},src={}", secret["file"].str()),
        }
    }
}

/// The services whose images a build may start from.
fn needs(service: &Node) -> impl Iterator<Item = &str> {
    let contexts = service["build"]["additional_contexts"].entries();
    contexts
        .filter_map(|(_, context)| context.str().strip_prefix("service:"))
        .chain(service["depends_on"].keys())
}

/// A scalar, the items of a list, or the pairs of a mapping.
fn values(node: &Node) -> Vec<String> {
    let pair = |(key, value): (&str, &Node)| {
        value
            .scalar()
            .map_or_else(|| key.to_owned(), |value| format!("{key}={value}"))
    };
    let items = node.items().iter().filter_map(Node::scalar);
    node.scalar()
        .into_iter()
        .chain(items)
        .chain(node.entries().map(pair))
        .collect()
}

/// Compose looks for the file in the context, and `docker build` in its working directory unless the context is remote.
fn dockerfile(build: &Node) -> Option<String> {
    if build["dockerfile_inline"].is_set() {
        return Some("-".to_owned());
    }
    let file = build["dockerfile"].filled()?;
    let context = build["context"].str();
    Some(if context.starts_with(['.', '/']) {
        files::join(context, file)
    } else {
        file.to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Input, Report, Source, load};

    #[test]
    fn builds_follow_their_bases_and_serve_all_users_of_their_images() {
        let text = "
name: my_shop
services:
  app:
    image: team/app
    pull_policy: build
    build: {context: app, dockerfile: ci/Recipe, target: lean, args: [A=1], additional_contexts: {base: 'service:base'}}
  base: {build: {dockerfile_inline: FROM scratch, no_cache: true, secrets: [key]}}
  worker: {image: 'team/app:latest'}
secrets: {key: {file: key.txt}}
";
        let input = Input {
            sources: vec![Source {
                name: "compose.yaml".to_owned(),
                content: text.into(),
            }],
            ..Input::default()
        };
        let builds = load(&input, &BTreeMap::new(), &mut Report::default())
            .unwrap()
            .builds();
        let lines: Vec<String> = builds.iter().map(|build| build.arguments.join(" ")).collect();
        assert_eq!(
            lines,
            [
                "--tag=my_shop-base --no-cache=true --file=- --secret=id=key,src=./key.txt -- .",
                "--tag=team/app --build-arg=A=1 --target=lean --file=./app/ci/Recipe --build-context=base=docker-image://my_shop-base -- ./app",
            ]
        );
        assert_eq!(builds[0].input, "FROM scratch");
        assert_eq!(builds[1].services, ["app", "worker"]);
        assert_eq!(builds[1].policy, BuildPolicy::Always);
    }
}
