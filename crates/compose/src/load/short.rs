//! Expands the short forms of commands, ports and mounts.

use serde_json::{Value as Json, json};

pub(super) const PROPAGATIONS: &[&str] = &["private", "rprivate", "shared", "rshared", "slave", "rslave"];

/// Splits a command into words as a shell does, without running one.
pub(super) fn command(text: &str) -> Result<Json, String> {
    if text.contains('\u{a0}') {
        return Err(
            "has a no-break space, as web pages do: replace it by a blank, or write the command as a list"
                .to_owned(),
        );
    }
    let words =
        shlex::split(text).ok_or("a quote is not closed: close it, or write the command as a list")?;
    Ok(json!(words))
}

/// True for a build context that is no path.
pub(super) fn is_remote(context: &str) -> bool {
    let starts = ["git@", "github.com/", "service:"];
    context.contains("://") || starts.iter().any(|start| context.starts_with(start))
}

/// `[[IP:]PUBLISHED:]TARGET[/PROTOCOL]`
pub(super) fn port(text: &str) -> Result<Json, String> {
    let (ports, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let mut parts = ports.rsplitn(3, ':');
    let mut next = || parts.next().filter(|part| !part.is_empty());
    let (target, published, host_ip) = (next(), next(), next());
    Ok(json!({
        "target": target.ok_or_else(|| format!("`{text}` names no port of the container: write it like 8080:80"))?,
        "published": published,
        "host_ip": host_ip.map(|ip| ip.trim_matches(['[', ']'])),
        "protocol": protocol,
    }))
}

/// `[SOURCE:]TARGET[:OPTION,…]`
pub(super) fn mount(text: &str) -> Result<Json, String> {
    let (source, target, options) = match text.split(':').collect::<Vec<_>>()[..] {
        [drive, path, target, ..]
            if drive.len() == 1 && path.starts_with(['\\', '/']) && target.starts_with('/') =>
        {
            return Err(format!(
                "`{drive}:{path}` is a Windows path: write a named volume, or a path on the nodes"
            ));
        }
        [target] => return Ok(json!({"type": "volume", "target": target})),
        [source, target] if !source.is_empty() => (source, target, "rw"),
        [source, target, options] if !source.is_empty() => (source, target, options),
        _ => {
            return Err(format!(
                "`{text}` is not a mount: write SOURCE:TARGET or SOURCE:TARGET:ro"
            ));
        }
    };
    let kind = if source.starts_with(['.', '/', '~']) {
        "bind"
    } else {
        "volume"
    };
    let mut mount = json!({"type": kind, "source": source, "target": target});
    for option in options.split(',') {
        match option {
            "ro" => mount["read_only"] = true.into(),
            "nocopy" => mount["volume"]["nocopy"] = true.into(),
            "z" | "Z" => mount["bind"]["selinux"] = option.into(),
            "rw" | "cached" | "delegated" | "consistent" => {}
            _ if PROPAGATIONS.contains(&option) => mount["bind"]["propagation"] = option.into(),
            _ => {
                return Err(format!(
                    "unknown option `{option}`: write ro, rw, nocopy, or a propagation such as rslave"
                ));
            }
        }
    }
    Ok(mount)
}
