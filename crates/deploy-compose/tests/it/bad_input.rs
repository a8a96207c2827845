//! Mistakes, keys that cannot be honoured, and files that expand without bounds.

use expect_test::expect;

use crate::{compose, web};

#[test]
fn mistakes_in_a_service_are_located_and_explained() {
    let cases = [
        "enviroment: [A=1], replicas: 2",
        "deploy: {replicas: -1, mode: globl}",
        "scale: 99999999999, mem_limit: lots",
        "environment: [A: 1]",
        "image: again",
        "command: '${A:?choose one}'",
        "command: '${A'",
        "ports: ['80:70000']",
        "ports: ['1-3:1-2', '80:80', '80:81', 1-65535]",
        "ports: ['127.0.0.1:80:80'], deploy: {update_config: {order: start-first}}",
        "volumes: ['dta:/a', './data:/b', 'data:c']",
        "volumes: ['C:\\data:/a']",
        "networks: [back], secrets: [key], depends_on: [db]",
        "env_file: missing.env",
        "user: postgres, volumes_from: [db], network_mode: 'service:vpn'",
        "healthcheck: {test: [curl]}",
        "deploy: {placement: {constraints: [node.role = manager]}}",
        "cap_add: [FLY]",
        "command: sh\u{a0}-c",
        "build: ., init: true, command: [$A]",
    ];
    expect![[r#"
        compose.yaml:2:3: error: services.web: unknown key `enviroment`: did you mean `environment`?
        compose.yaml:2:22: error: services.web: unknown key `replicas`: move it under `deploy`
        compose.yaml:2:12: error: services.web.deploy.replicas: `-1` is not a whole number from 0 to 1000000
        compose.yaml:2:26: error: services.web.deploy.mode: unknown value `globl`: did you mean `global`?
        compose.yaml:2:3: error: services.web.scale: `99999999999` is not a whole number from 0 to 1000000
        compose.yaml:2:23: error: services.web.mem_limit: `lots` is not a size such as 512m or 2g
        compose.yaml:2:3: error: services.web.environment: the item in line 2 is not a text: write `- KEY=value`, or `KEY: value` without the dash
        compose.yaml:2:3: error: `image` is already set in line 1: keep one of them
        compose.yaml:2:3: error: the variable A is required: choose one
        compose.yaml:2:3: error: `${` is not closed: add `}`, or write `$$` for a dollar sign
        compose.yaml:2:11: error: services.web.ports.target: `70000` is not a port from 1 to 65535, or a range such as 8000-8010
        compose.yaml:2:11: error: services.web.ports: the two ranges differ in length: write them like 8000-8002:9000-9002
        compose.yaml:2:31: error: services.web.ports: port 80 is already published by `web`: choose another one
        compose.yaml:2:40: error: services.web.ports: more than the limit of 1024 ports: write `network_mode: host` instead
        compose.yaml:2:11: error: services.web.ports: the old pod holds this port of its node, so the new one cannot start first: write `order: stop-first`, or publish it without `mode: host` and address
        compose.yaml:2:23: warning: services.web.volumes: /data has to be on the service's node: `skep stack up` sees to that
        compose.yaml:2:13: error: services.web.volumes: unknown volume `dta`: did you mean `data`?
        compose.yaml:2:36: error: services.web.volumes: `c` is not an absolute path in the container: begin it with `/`
        compose.yaml:2:13: error: services.web.volumes: `C:\data` is a Windows path: write a named volume, or a path on the nodes
        compose.yaml:2:14: error: services.web.networks.back: unknown network `back`: declare it under the top-level `networks`
        compose.yaml:2:31: error: services.web.secrets: unknown secret `key`: declare it under the top-level `secrets`
        compose.yaml:2:50: error: services.web.depends_on.db: unknown service `db`: define it under `services`
        compose.yaml:2:3: error: services.web.env_file: ./missing.env does not exist: create it, or correct the path
        compose.yaml:2:39: error: services.web.network_mode: there is no service `vpn` in this stack: define it under `services`
        compose.yaml:2:17: error: services.web.healthcheck.test: write [CMD, program, argument…], [CMD-SHELL, line] or [NONE]
        compose.yaml:2:38: error: services.web.deploy.placement.constraints: `node.role = manager` is not a constraint: write it like node.labels.disk == ssd, or with !=
        compose.yaml:2:13: error: services.web.cap_add: `FLY` is not a capability: write one such as NET_ADMIN
        compose.yaml:2:3: error: services.web.command: has a no-break space, as web pages do: replace it by a blank, or write the command as a list
        compose.yaml:2:3: warning: services.web.build: only `skep stack up` builds: build the image web, and copy it with `skep image push web`
        compose.yaml:2:35: warning: the variable A is not set, and is taken as empty: set it in .env, or write `$$` for a dollar sign
    "#]].assert_eq(&cases.map(|keys| web(keys).report()).concat());
}

#[test]
fn mistakes_in_a_file_are_located_and_explained() {
    let cases = [
        "",
        "web: {image: a}",
        "apiVersion: v1\nkind: Pod",
        "services:\n\tweb: {}",
        "services:\n\u{a0}\u{a0}web: {}",
        "services: {web: {build: .}}",
        "services: {a_b: {image: a}, a-b: {image: a}}",
        "services: {a: {image: a, volumes: ['a_b:/a', 'a-b:/b']}}\nvolumes: {a_b: , a-b: }",
        "services: {a: {image: a, depends_on: [b]}, b: {image: b, profiles: [p]}}",
    ];
    expect![[r#"
        compose.yaml: error: there are no services: write them under `services`
        compose.yaml:1:1: error: unknown key `web`: move a service directly under `services`
        compose.yaml:1:1: error: this is a manifest, not a Compose file: use `skep apply -f`
        compose.yaml:2:2: error: invalid YAML: the line is indented with a tab: use spaces
        compose.yaml:2:1: error: the line has no-break spaces or the like, as web pages do: replace them by plain blanks
        compose.yaml:1:18: warning: services.web.build: only `skep stack up` builds: build the image web, and copy it with `skep image push web`
        compose.yaml:1:12: error: services.a_b: `a_b` and `a-b` both become `a-b`: rename one of them
        compose.yaml:2:18: error: volumes.a-b: something else also becomes the PersistentVolumeClaim `a-b`: rename one of them
        compose.yaml:1:39: error: services.a.depends_on.b: the profile of `b` is not enabled: pass --profile, or write `required: false` under `depends_on`
    "#]].assert_eq(&cases.map(|text| compose(text).report()).concat());
}

#[test]
fn cycles_are_named() {
    let cases = [
        "services:\n  a: {image: a, depends_on: [b]}\n  b: {image: b, depends_on: [c]}\n  c: {image: c, depends_on: [b]}",
        "services:\n  a: {extends: b}\n  b: {extends: a}",
        "include: [compose.yaml]",
        "x-a: &a [*a]",
    ];
    expect![[r#"
        compose.yaml:4:30: error: services.c.depends_on.b: cycle b -> c -> b: remove one of these dependencies
        compose.yaml:2:7: error: services.a.extends: cycle a (compose.yaml) -> b (compose.yaml) -> a (compose.yaml): remove one of these references
        compose.yaml:1:11: error: include: cycle ./compose.yaml -> ./compose.yaml: remove one of these references
        compose.yaml:1:10: error: the alias is inside its own anchor: move it out
    "#]].assert_eq(&cases.map(|text| compose(text).report()).concat());
}

fn lines(count: usize, line: impl Fn(usize, usize) -> String) -> String {
    (0..count).map(|n| line(n, n + 1) + "\n").collect()
}

#[test]
fn bombs_exhaust_the_budget() {
    let aliases = lines(20, |n, next| {
        format!("x-{next}: &a{next} [*a{n}, *a{n}, *a{n}, *a{n}]")
    });
    let extending = lines(400, |n, _| format!("  s{n}: {{extends: base}}"));
    let includes = (0..14).fold(compose("include: [f0]").file("f14", ""), |project, n| {
        project.file(&format!("f{n}"), format!("include: [f{0}, f{0}, f{0}]", n + 1))
    });
    for bomb in [
        compose(format!("x-0: &a0 a\n{aliases}")),
        compose(format!(
            "services:\n  base: {{image: {}}}\n{extending}",
            "a".repeat(300_000)
        )),
        web("").file(".env", format!("A=a\n{}", "A=$A$A\n".repeat(60))),
        includes,
    ] {
        let report = bomb.report();
        assert!(
            report.contains("more than 64 MiB") && report.lines().count() == 1,
            "{report}"
        );
    }
}

#[test]
fn limits_are_stated() {
    let deep = lines(99, |n, next| format!("x-{next}: &a{next} [*a{n}]"));
    let chain = lines(99, |n, next| format!("  s{n}: {{extends: s{next}}}"));
    for (text, limit) in [
        ("#".repeat(2 << 20), "limit of 1 MiB"),
        ("- ".repeat(100), "limit of 32 levels"),
        (format!("x-0: &a0 a\n{deep}"), "limit of 32 levels"),
        (
            format!("name: {}{}", "${A:-".repeat(99), "}".repeat(99)),
            "limit of 16 levels",
        ),
        (format!("services:\n{chain}"), "limit of 16"),
        (
            format!("services:\n{}", lines(501, |n, _| format!("  s{n}:"))),
            "limit of 500",
        ),
        (lines(500, |n, _| format!("k{n}:")), "only the first 100"),
    ] {
        let report = compose(text).report();
        assert!(report.contains(limit), "{limit}: {report}");
    }
}
