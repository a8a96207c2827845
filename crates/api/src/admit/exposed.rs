//! Warnings about secrets on a command line: every user of the machine can read them in the process list, and the engine
//! records them.

use crate::{Container, EnvVar, Object, PodSpec};

/// Warns if a command or argument refers to a variable whose value comes from a secret.
pub(super) fn warnings(object: &Object) -> Vec<String> {
    if let Object::Pod(pod) = object {
        return of_pod(&pod.spec, "spec");
    }
    let template = object.pod_template();
    template.map_or_else(Vec::new, |(template, path)| {
        of_pod(&template.spec, &format!("{path}.spec"))
    })
}

fn of_pod(spec: &PodSpec, path: &str) -> Vec<String> {
    let lists = [
        ("initContainers", &*spec.init_containers),
        ("containers", &*spec.containers),
        ("ephemeralContainers", &spec.ephemeral_containers),
    ];
    let containers = lists.into_iter().flat_map(|(field, containers)| {
        let numbered = containers.iter().enumerate();
        numbered.map(move |(index, container)| (format!("{path}.{field}[{index}]"), container))
    });
    containers
        .flat_map(|(path, container)| of_container(container, &path))
        .collect()
}

fn of_container(container: &Container, path: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for (field, words) in [("command", &container.command), ("args", &container.args)] {
        for (index, word) in words.iter().enumerate() {
            let exposed = references(word).find_map(|name| Some((name, secret_of(container, name)?)));
            if let Some((name, secret)) = exposed {
                warnings.push(format!(
                    "{path}.{field}[{index}]: $({name}) comes from the secret {secret}, and its value shows in the process list \
                     of the node: have the program read the variable itself, or a mounted file"
                ));
            }
        }
    }
    warnings
}

/// The secret that a variable's value comes from, directly or through other variables.
fn secret_of<'a>(container: &'a Container, name: &str) -> Option<&'a str> {
    // If a name is set twice, the last variable wins; it can refer to those before it.
    let at = container.env.iter().rposition(|variable| variable.name == name);
    match at {
        Some(at) => of_variable(container, at),
        None => of_sources(container, name),
    }
}

fn of_variable(container: &Container, at: usize) -> Option<&str> {
    let EnvVar {
        value, value_from, ..
    } = &container.env[at];
    if let Some(source) = value_from {
        return source.secret_key_ref.as_ref().map(|secret| secret.name.as_str());
    }
    references(value).find_map(|name| {
        let before = container.env[..at]
            .iter()
            .rposition(|variable| variable.name == name);
        match before {
            Some(before) => of_variable(container, before),
            None => of_sources(container, name),
        }
    })
}

/// The keys of a secret are unknown here: it is assumed to be the source unless a config map could be.
fn of_sources<'a>(container: &'a Container, name: &str) -> Option<&'a str> {
    // Such as a shell's `$((1+1))` or `$(cat file)`.
    if !name
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter))
    {
        return None;
    }
    let mut possible = container
        .env_from
        .iter()
        .filter(|source| name.starts_with(&source.prefix));
    let secret = possible.clone().find_map(|source| source.secret_ref.as_ref())?;
    possible
        .all(|source| source.config_map_ref.is_none())
        .then_some(secret.name.as_str())
}

/// The names referred to as `$(NAME)`; `$$` is an escaped dollar.
fn references(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        loop {
            let (_, after) = rest.split_once('$')?;
            if let Some(tail) = after.strip_prefix('$') {
                rest = tail;
            } else if let Some((name, tail)) = after.strip_prefix('(').and_then(|tail| tail.split_once(')')) {
                rest = tail;
                return Some(name);
            } else {
                rest = after;
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::admit::{Validation, decode};

    fn warned(container: Value) -> Vec<String> {
        let mut container = container;
        container["name"] = "main".into();
        container["image"] = "busybox:1".into();
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" }, "spec": { "containers": [container] },
        });
        let mut warnings = decode(pod, Validation::Strict).unwrap().warnings;
        warnings.retain(|warning| warning.contains("process list"));
        warnings
    }

    #[test]
    fn a_secret_on_a_command_line_is_warned_of_however_it_gets_there() {
        let secret = json!({ "name": "PASSWORD", "valueFrom": { "secretKeyRef": { "name": "db", "key": "password" } } });
        let direct = warned(json!({ "env": [secret], "args": ["--user=web", "--password=$(PASSWORD)"] }));
        assert_eq!(
            direct,
            [
                "spec.containers[0].args[1]: $(PASSWORD) comes from the secret db, and its value shows in the process list of the \
                 node: have the program read the variable itself, or a mounted file"
            ]
        );
        let url = json!({ "name": "URL", "value": "postgres://web:$(PASSWORD)@db" });
        let indirect = warned(json!({ "env": [secret, url], "command": ["web", "$(URL)"] }));
        assert!(indirect[0].starts_with("spec.containers[0].command[1]: $(URL) comes from the secret db"));
        let whole = json!([{ "prefix": "DB_", "secretRef": { "name": "db" } }]);
        let whole =
            warned(json!({ "envFrom": whole, "args": ["$(DB_PASSWORD)", "$(OTHER)", "$(DB_N + 1)"] }));
        assert_eq!(whole.len(), 1, "{whole:?}");
    }

    #[test]
    fn other_variables_on_a_command_line_get_no_warning() {
        let secret = json!({ "name": "PASSWORD", "valueFrom": { "secretKeyRef": { "name": "db", "key": "password" } } });
        let plain = json!({ "name": "NAME", "value": "web" });
        let harmless = json!({ "env": [secret, plain], "args": ["$(NAME)", "$$(PASSWORD)", "$PASSWORD", "$(", "$(UNKNOWN)"] });
        assert_eq!(warned(harmless), Vec::<String>::new());
        let replaced = json!({ "name": "PASSWORD", "value": "none" });
        assert_eq!(
            warned(json!({ "env": [secret, replaced], "args": ["$(PASSWORD)"] })),
            Vec::<String>::new()
        );
    }
}
