//! The roles that grant the privileged fields of Services and Ingresses, over both protocols.

use super::Site;

#[test]
fn a_namespaces_own_roles_open_no_port_of_the_nodes_and_an_annotation_does() {
    let site = Site::start(&[]);
    let file = site.0.path("mail.yaml");
    let service = "{apiVersion: v1, kind: Service, metadata: {name: mail}, spec: {type: LoadBalancer, ports: [{port: 25}]}}";
    std::fs::write(&file, service).unwrap();
    let apply = format!("apply -n shop -f {}", file.display());
    let editor = site.user("editor", "--role edit");
    let owner = site.user("owner", "--role cluster-admin");
    for user in [&editor, &owner] {
        assert_eq!(site.decision(user, &apply), "no");
        assert_eq!(
            site.decision(user, "annotate namespace shop skep.io/allow-ports=25"),
            "no"
        );
    }

    site.ok(&apply);
    assert_eq!(
        site.decision(&editor, "label --overwrite -n shop service mail team=post"),
        "yes"
    );
    assert!(
        site.ok("status")
            .contains("Warning: Service shop/mail: spec.ports[0].port")
    );

    site.ok("annotate namespace shop skep.io/allow-ports=25");
    assert!(!site.ok("status").contains("Warning"));
    site.ok("delete -n shop service mail");
    assert_eq!(site.decision(&editor, &apply), "yes");
}
