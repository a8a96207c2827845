//! The namespace, the account and the source that `skep app add` writes.

use super::Site;

#[test]
fn a_source_with_a_role_is_installed_once_its_account_is_admin() {
    let site = Site::new(1);
    let host = site.git_host();
    let workstation = &site.workstation;
    let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {name: reader}\n";
    site.commit(&[("role.yaml", role)]);
    let add = format!("skep app add shop --git {}/work/.git --secret https", host.https);
    workstation.refuses(&add, "role");
    workstation.ok(&format!("{add} --admin; skep get role reader"));
    workstation.refuses(&add, "would lose --admin");
    workstation.prints(
        &format!("{add} -n fresh --wait=false"),
        &["namespace/fresh created"],
    );
}

#[test]
fn a_replaced_source_loses_the_fields_that_were_patched_in() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let source = || site.cluster.object("app/shop")["spec"]["source"].take();
    let add = "skep app add shop --git http://127.0.0.1/shop --branch main --secret missing --substitute A=1 --wait=false";
    workstation.ok(add);
    let stated = source();
    site.set("shop", r#"{"git": {"branch": null, "tag": "v1"}, "substitute": {"B": "2"}, "kustomize": {"namePrefix": "a"}}"#);
    workstation.refuses(add, "would lose kustomize, substitute.B");
    workstation.ok(&format!("{add} --replace"));
    assert_eq!(source(), stated);
}
