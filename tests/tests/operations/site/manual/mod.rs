//! Follows each task page of the manual from top to bottom, on fresh machines.

mod page;
mod pages;
mod reader;

pub(super) use reader::follow;
use skep_tests::Site;

use self::page::directive;
use super::{apps::SERVE_GIT, join};

/// Below `target/`.
const TOOLS: [&str; 7] = [
    "clients/bin/kubectl",
    "compose/bin/docker-compose",
    "cosign/bin/cosign",
    "gitops/bin/age-keygen",
    "gitops/bin/kustomize",
    "gitops/bin/sops",
    "kubeseal/bin/kubeseal",
];

/// Stand-ins for the public images, with the same identity on all machines.
const LOAD_IMAGES: &str = r#"[ ! -e /mnt/.busybox.tar ] || exec docker load -qi /mnt/.busybox.tar
mkdir /run/image; cd /run/image; mkdir bin etc; mkdir -m 1777 tmp; cp "$(command -v busybox)" bin
busybox --list | grep -vx busybox | xargs -I {} ln -s busybox bin/{}
echo root:x:0:0::/:/bin/sh >etc/passwd
for version in 1.36 1.37; do
  echo $version >etc/version; tar -c . | docker import -c 'CMD ["sh"]' -c 'ENV PATH=/bin' - busybox:$version
done
docker save -o /mnt/.busybox.tar busybox"#;

fn check(page: &str) {
    let mut site = Site::new();
    for tool in TOOLS {
        site.provide(tool);
    }
    let roles = directive(page, "machines:").unwrap_or("up");
    for (machine, role) in (1..).zip(roles.split(' ')) {
        match role {
            "up" => site.found(machine),
            "bare" => site.boot(machine),
            _ => assert!(join(&mut site, 1, machine, role)),
        }
        // Machines that join serve Git anyway.
        if matches!(role, "up" | "bare") && directive(page, "git host").is_some() {
            site.ok(machine, SERVE_GIT);
        }
        let loaded = site.query(machine, LOAD_IMAGES);
        assert_eq!(loaded.code, 0, "{loaded:?}");
    }
    follow(&site, page);
}
