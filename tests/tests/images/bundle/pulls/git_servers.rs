//! Pinned commits, static servers, Git LFS, and Bitbucket's webhook.

use super::{Site, map};

#[test]
fn a_commit_is_pinned_on_every_kind_of_server_and_a_pointer_is_refused() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    for value in ["1", "2", "3", "4"] {
        site.commit(&[("a.yaml", &map("a", value))]);
    }
    workstation.ok("git clone -q --bare work files/static.git; git -C files/static.git update-server-info");
    let add = "skep app add shop --replace --git";
    let smart = format!("{}/work/.git --secret https", host.https);
    let plain = format!("{}/files/static.git --secret https", host.https);
    for (back, server) in (1..).zip([&smart, &plain, &format!("{} --secret ssh", host.ssh)]) {
        workstation.ok(&format!(
            "{add} {server} --commit $(git -C work rev-parse HEAD~{back})"
        ));
        workstation.has_maps(&format!("a={}", 4 - back));
    }
    workstation.refuses(
        &format!("{add} {smart} --commit {}", "1".repeat(40)),
        "the repository has no commit 1111",
    );
    workstation.ok(&format!("{add} {plain}"));
    workstation.has_maps("a=4");

    site.commit(&[(
        "logo.png",
        "version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n",
    )]);
    workstation.ok(&format!("{add} {smart} --type Kustomize --interval 1h"));
    site.commit(&[(
        "kustomization.yaml",
        "secretGenerator: [{name: logo, files: [logo.png]}]",
    )]);
    workstation.ok(&format!(
        r#"curl -fsk --noproxy '*' -d push -H "X-Hub-Signature: sha256=$(printf push | openssl dgst -sha256 -hmac hush -r | cut -c1-64)" https://{}/hooks/applications/default/shop"#,
        site.cluster.addresses[0]
    ));
    site.reports("shop", "is a file in Git LFS");
    workstation.has_maps("a=4");
}
