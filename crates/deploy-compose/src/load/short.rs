//! Expands the short forms of commands, ports, mounts and devices.

use serde_json::{Value as Json, json};

use super::words;

pub(super) const PROPAGATIONS: &[&str] = &["private", "rprivate", "shared", "rshared", "slave", "rslave"];

pub(super) fn command(text: &str) -> Result<Json, String> {
    if text.contains('\u{a0}') {
        return Err(
            "has a no-break space, as web pages do: replace it by a blank, or write the command as a list"
                .to_owned(),
        );
    }
    Ok(json!(words::split(text)?.words))
}

pub(super) fn command_warning(text: &str) -> Option<String> {
    let dropped = words::split(text).ok()?.dropped;
    let operator = dropped.split(|c| !";&|<>".contains(c)).next()?;
    (!dropped.is_empty()).then(|| {
        format!("the command ends before `{operator}`, as with Compose: write [sh, -c, '…'] to have a shell run all of it")
    })
}

/// `SOURCE[:TARGET[:PERMISSIONS]]`
pub(super) fn device(text: &str) -> Result<Json, String> {
    let (source, target, permissions) = match text.split(':').collect::<Vec<_>>()[..] {
        [source] => (source, source, "rwm"),
        [source, target] => (source, target, "rwm"),
        [source, target, permissions] => (source, target, permissions),
        _ => return Err(format!("`{text}` is not a device: write SOURCE:TARGET")),
    };
    Ok(json!({"source": source, "target": target, "permissions": permissions}))
}

/// True for a build context that is no path.
pub(super) fn is_remote(context: &str) -> bool {
    let starts = ["git@", "github.com/", "service:"];
    context.contains("://") || starts.iter().any(|start| context.starts_with(start))
}

/// `[[IP:]PUBLISHED:]TARGET[/PROTOCOL]`
pub(super) fn port(text: &str) -> Result<Json, String> {
    let (ports, protocol) = text.split_once('/').unzip();
    let mut parts = ports.unwrap_or(text).rsplitn(3, ':');
    let mut next = || parts.next().filter(|part| !part.is_empty());
    let target = next();
    let published = next();
    let host_ip = next();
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
        // Compose prints these without `volume`.
        [target] if target.len() <= 2 => return Ok(json!({"type": "volume", "target": target})),
        [target] => return Ok(json!({"type": "volume", "target": target, "volume": {}})),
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
    let mut mount = json!({"type": kind, "source": source, "target": target, kind: {}});
    for option in options.split(',') {
        match option {
            "ro" | "rw" => mount["read_only"] = json!((option == "ro").then_some(true)),
            "nocopy" => mount["volume"]["nocopy"] = true.into(),
            "z" | "Z" => mount["bind"]["selinux"] = option.into(),
            _ if PROPAGATIONS.contains(&option) => mount["bind"]["propagation"] = option.into(),
            _ => {}
        }
    }
    Ok(mount)
}

pub(super) fn mount_warning(text: &str) -> Option<String> {
    let known = [
        "ro",
        "rw",
        "nocopy",
        "z",
        "Z",
        "cached",
        "delegated",
        "consistent",
    ];
    let mut options = text.split(':').nth(2).filter(|_| mount(text).is_ok())?.split(',');
    let unknown = options.find(|option| !known.contains(option) && !PROPAGATIONS.contains(option))?;
    Some(format!(
        "the option `{unknown}` is ignored, as with Compose: write ro, rw, nocopy, or a propagation such as rslave"
    ))
}
