//! The steps of the pages "from Flux" and "from Argo CD". Helm and `skep apply` stand in for the programs that have installed the objects.

use super::Site;

const UID: &str = "skep get cm shop -o jsonpath='{.metadata.uid}'";
const REWRITE: &str = "skep convert --to application --in-place -f work/clusters/north";

#[test]
fn a_repository_of_flux_is_rewritten_and_its_root_takes_the_release_over() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.install("kustomize");
    site.publish_store();
    site.commit_all(&host, include_str!("repositories/flux.txt"));
    workstation.ok("KUBECONFIG=$SKEP_CONFIG helm install shop work/store");
    let uid = workstation.ok(UID);

    let text = workstation.ok(REWRITE);
    assert!(
        text.contains("spec.force does not carry over (Kustomization default/shop)"),
        "{text}"
    );
    workstation.prints(
        "cat work/apps/base/release.yaml",
        &["# Each site has its own. b: ${SITE} c: *app"],
    );
    workstation.refuses(REWRITE, "uncommitted changes");
    site.commit(&[]);
    workstation.ok(text.lines().last().unwrap());
    site.gets_maps("shop=generated/north/overlay/parent");
    site.commit(&[("apps/base/values.yaml", "a: changed")]);
    site.gets_maps("shop=changed/north/overlay/parent");
    assert_eq!(workstation.ok(UID), uid);
    assert_eq!(
        workstation
            .ok("skep get apps -o jsonpath='{.items[*].metadata.name}'")
            .trim(),
        "flux-system root shop shop-manifests"
    );
    workstation.refuses("skep get serviceaccount helm-controller", "not found");

    // A source becomes part of its applications, so a patch of it is lost.
    workstation.ok("git -C work checkout -q -b patched HEAD~2");
    site.commit(&[(
        "sources/kustomization.yaml",
        "{resources: [charts.yaml], patches: [{target: {kind: HelmRepository}, patch: '- {op: add, path: /spec/interval, value: 9m}'}]}",
    )]);
    workstation.refuses(REWRITE, r#"spec.source.interval should be "9m""#);

    workstation.ok("git -C work reset -q --hard HEAD~; git -C work clean -qfd");
    site.commit(&[(
        "clusters/north/issuer.yaml",
        "{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: public}, spec: {acme: {solvers: [{dns01: {route53: {region: north}}}]}}}",
    ), (
        "clusters/north/route.yaml",
        "{apiVersion: gateway.networking.k8s.io/v1alpha2, kind: HTTPRoute, metadata: {name: ssh}}",
    )]);
    workstation.prints(
        REWRITE,
        &[
            "dns01.route53: is not implemented",
            "(ClusterIssuer public)",
            "write `apiVersion: gateway.networking.k8s.io/v1`",
        ],
    );
}

#[test]
fn the_objects_of_argo_cd_k3s_and_fleet_become_applications_that_install() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.publish_store();
    site.commit_all(&host, include_str!("repositories/others.txt"));
    workstation.ok("helm template shop work/store | skep apply -f -");
    let uid = workstation.ok(UID);
    workstation.refuses("skep apply -f work/argo", "skep convert --to application");
    workstation.refuses(
        "skep convert --to application -f - <work/argo/set.yaml",
        "that Argo CD has generated",
    );

    let convert = format!(
        "skep convert --to application -n default --git {}/work/.git --secret https --target north",
        host.https
    );
    workstation.prints(
        &format!("{convert} -f work/argo,work/k3s.yaml,work/fleet,work/raw/fleet.yaml >all.yaml; skep apply -f all.yaml"),
        &["the sync option Replace=true does not carry over (Application shop)"],
    );
    site.set("shop", r#"{"chart": {"secretName": "https"}}"#);
    site.gets_maps("fleet=all/north// k3s=chart/config/set/ plain=top raw-a=merged raw-b=small shop=file/text/parameter/");
    assert_eq!(workstation.ok(UID), uid);
}
