//! The namespace and the account that `skep app add` creates.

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
