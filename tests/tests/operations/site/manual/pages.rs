//! Generates a test for each listed page of the manual, and checks that the list is complete.

use std::{fs, path::PathBuf};

use skep_tests::kubernetes::in_repository;

use super::page::directive;

macro_rules! pages {
    ($($directory:ident: $($page:ident)*;)*) => {
        const PAGES: &[(&str, &[&str])] = &[$((stringify!($directory), &[$(stringify!($page)),*])),*];
        $(mod $directory {$(
            #[test]
            fn $page() {
                let path = super::path(stringify!($directory), stringify!($page));
                super::super::check(&std::fs::read_to_string(path).unwrap());
            }
        )*})*
    };
}

pages! {
    start: first_stack from_argo_cd from_compose from_flux from_k3s from_nomad from_swarm install quick_start
        requirements;
    operate: cluster dashboard deletion engine failures formats history monitoring nodes prometheus shutdown
        telemetry upgrades;
    workloads: admission_policies api_from_pods apply autoscaling compose_commands compose_data
        compose_networks compose custom_resources debugging devices jobs kustomize node_autoscaling pods
        predictions scheduling stateful_and_daemon_sets;
    network: certificates dns gateway ingress ipv6 load_balancers mesh_routes mtls overview pod_network
        policies second_interfaces services;
    storage: backups classes image_transfer images restore volumes;
    edge: air_gap applications bundles charts fleet gitops order overview rendering roots;
    security: access alerts certificates_and_tokens dashboard_login encryption_at_rest image_policy overview
        pod_security secret_operators secrets;
}

fn path(directory: &str, page: &str) -> PathBuf {
    in_repository(&format!("docs/{directory}/{}.md", page.replace('_', "-")))
}

#[test]
fn each_page_is_followed_or_names_its_test() {
    for (directory, pages) in PAGES {
        for entry in fs::read_dir(in_repository("docs").join(directory)).unwrap() {
            let file = entry.unwrap().path();
            if file.extension().unwrap() != "md" || pages.iter().any(|page| path(directory, page) == file) {
                continue;
            }
            let text = fs::read_to_string(&file).unwrap();
            let test = directive(&text, "tested by:").map(in_repository);
            assert!(test.is_some_and(|test| test.exists()), "{file:?} has no test");
        }
    }
}
