//! Removes the contexts of a `skep up` cluster from the client's config when it is reset.

use std::path::Path;

use skep_client::config::Config;

/// The config without these contexts, and their names; `None` if there are none. Contexts of `skep server` are kept, as
/// they may work with other servers of the cluster.
pub(super) fn without(config: &Config, data_dir: &Path) -> Option<(Vec<String>, Config)> {
    let directories = [data_dir.to_owned(), data_dir.canonicalize().unwrap_or_default()];
    let sockets = directories.map(|directory| directory.join("skep.sock"));
    let clusters = config.clusters.iter().filter(|named| {
        sockets
            .iter()
            .any(|socket| named.cluster.socket() == Some(socket.as_path()))
    });
    let clusters: Vec<String> = clusters.map(|named| named.name.clone()).collect();
    if clusters.is_empty() {
        return None;
    }
    let mut left = config.clone();
    left.clusters.retain(|named| !clusters.contains(&named.name));
    let (gone, kept) = std::mem::take(&mut left.contexts)
        .into_iter()
        .partition::<Vec<_>, _>(|named| clusters.contains(&named.context.cluster));
    left.contexts = kept;
    let is_used = |user: &String| left.contexts.iter().any(|named| named.context.user == *user);
    let users: Vec<String> = gone.iter().map(|named| named.context.user.clone()).collect();
    let unused: Vec<String> = users.into_iter().filter(|user| !is_used(user)).collect();
    left.users
        .retain(|named| !unused.contains(&named.name) || !named.user.others.is_empty());
    let names: Vec<String> = gone.into_iter().map(|named| named.name).collect();
    if names.contains(&left.current_context) {
        left.current_context.clear();
    }
    Some((names, left))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contexts_of_other_clusters_stay() {
        let mut config = Config::default();
        config.set_cluster("skep", "unix:///gone/skep.sock", "x");
        config.set_cluster("far", "https://10.0.0.1:6443", "y");
        config.context_mut("mine").cluster = "skep".to_owned();
        "far".clone_into(&mut config.context_mut("mine").user);
        let (names, left) = without(&config, Path::new("/gone")).unwrap();
        assert_eq!(names, ["skep", "mine"]);
        assert_eq!(left.current_context, "");
        assert!(left.context("far").is_some() && left.user("far").is_some() && left.cluster("far").is_some());
        assert!(left.user("skep").is_none() && left.cluster("skep").is_none());
        assert_eq!(without(&left, Path::new("/gone")), None);
    }
}
