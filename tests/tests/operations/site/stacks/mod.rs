//! The days after a stack's first deployment: Compose's commands, and images that move.

mod data;
mod images;
mod sequences;

use skep_tests::Site;

/// Starts a registry on a machine's loopback. All machines' registries have the same content.
fn serve_registry(site: &Site, machine: u8) {
    site.ok(
        machine,
        "echo '{version: 0.1, storage: {filesystem: {rootdirectory: /mnt/registry}}, http: {addr: \"127.0.0.1:5000\"}}' >registry.yaml
        setsid docker-registry serve registry.yaml >registry.log 2>&1 &",
    );
    site.until(machine, "curl -sf http://127.0.0.1:5000/v2/");
}

/// Commands that give a tag of the engine a new image, which has `$BUILD`.
pub(super) fn build(tag: &str, build: u32) -> String {
    format!(
        "id=$(docker create $IMAGE); docker commit -c 'ENV BUILD={build}' $id {tag} >/dev/null; docker rm $id >/dev/null\n"
    )
}

/// Commands that move `127.0.0.1:5000/NAME` in the registry, and leave nothing of it in the engine.
fn publish(name: &str, number: u32) -> String {
    let tag = format!("localhost:5000/{name}");
    build(&tag, number) + &format!("docker push -q {tag} >/dev/null; docker rmi {tag} >/dev/null\n")
}
