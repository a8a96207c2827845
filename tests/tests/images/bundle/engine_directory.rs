//! `skep bundle create` reads layers in the engine's directory; `docker save` is the judge.

use skep_tests::{Engine, WEB_V1};

use super::{Workstation, noise};

/// An image of three further layers: one of GNU tar with every kind of entry, an empty one, and one of the engine with whiteouts.
const BUILD: &str = r#"
mkdir -p tree/empty "tree/$(printf %0150d 1)"; cp /bin/busybox noise tree/; cd tree
echo deep >"$(printf %0150d 1)/$(printf %0150d 2)"; echo latin >"$(printf 'caf\351')"; echo quoted >'a "b" <c>'
: >nothing; ln noise hard; ln -s /etc/passwd soft; mkfifo pipe; cd ..
tar -C tree -c . | docker import - odd:0
docker commit $(docker create odd:0 /busybox true) odd:1
docker run --name change --network none odd:1 /busybox sh -c '/busybox rm -r nothing empty; echo more >>noise; /busybox mkdir empty'
docker commit change odd:2
"#;

/// An image with a file whose path leads through an absolute link. `docker save` looks for it on the host, and fails.
const BUILD_LINKED: &str = "
mkdir -p first/real second/linked; ln -s /real first/linked; echo through >second/linked/file
tar -C first -cf linked.tar .; tar -C second -rf linked.tar ./linked/file; docker import linked.tar linked:0
";

#[test]
fn layers_from_the_directory_are_those_of_an_export_and_a_damaged_one_is_refused() {
    let workstation = Workstation::new();
    let engine = Engine::own("folder", 63);
    let root = engine.root().unwrap().join("data/overlay2");
    let root = root.display();
    let host = engine.host();
    let on_engine = |script: &str| format!("export DOCKER_HOST={host}; {script}");
    let create = format!("skep bundle create --no-programs --image odd:2,odd:1,{WEB_V1}");
    let digests = |file: &str| {
        workstation.ok(&format!(
            "tar xOf {file} bundle.json | jq -c '[.images[].digest]'"
        ))
    };
    workstation.write("noise", noise(1, 700_000));
    workstation.ok(&on_engine(BUILD));

    workstation.ok(&on_engine(&format!(
        "docker save -o saved.tar odd:1 odd:2 {WEB_V1}; {create} --pull --archive saved.tar -o saved"
    )));
    // An export would need the temporary directory.
    workstation.ok(&on_engine(&format!("TMPDIR=/nonexistent {create} -o direct")));
    assert_eq!(digests("direct"), digests("saved"));

    workstation.ok(&on_engine(&format!(
        "{BUILD_LINKED} TMPDIR=/nonexistent {create},linked:0 -o linked"
    )));

    let hidden = format!("unshare --mount sh -ec 'mount -t tmpfs none {root}; {create} -o exported'");
    workstation.refuses(&on_engine(&format!("TMPDIR=/nonexistent {hidden}")), "TMPDIR");
    workstation.ok(&on_engine(&hidden));
    assert_eq!(digests("exported"), digests("saved"));

    workstation.ok(&format!(
        "for file in {root}/*/diff/a\\ *; do echo QUOTED >\"$file\"; done"
    ));
    workstation.refuses(
        &on_engine(&format!("{create} -o damaged")),
        "the engine's copy is damaged: remove it with `docker rmi`",
    );
    assert!(!workstation.path("damaged").exists());
}
