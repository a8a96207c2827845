//! Variables, merging, `extends`, `include`, profiles and encodings.

use expect_test::expect;
use serde_json::json;

use crate::{compose, web};

#[test]
fn variables_follow_the_specification() {
    let words = "['$A', '${E:-d}', '${E-d}', '${U-${U:-$A}}', '${A:+r}', '${E:+r}', '${E+r}', '${A:-${U:?}}', '$$A', '$1 $']";
    let project = web(&format!("command: {words}, scale: '${{U:-3}}'"))
        .variable("A", "a")
        .variable("E", "");
    assert_eq!(
        project.container()["args"],
        json!(["a", "d", "", "a", "r", "", "r", "a", "$A", "$1 $"])
    );
    assert_eq!(project.workload()["spec"]["replicas"], 3);
}

#[test]
fn a_variable_is_text_and_never_yaml() {
    let value = "x\nprivileged: true # ${B}";
    assert_eq!(
        web("command: [$A]").variable("A", value).container()["args"],
        json!([value])
    );
}

#[test]
fn the_environment_beats_files_and_later_files_beat_earlier_ones() {
    let project = web("env_file: [a.env, b.env, {path: c.env, required: false}], environment: [A=own, D, E]")
        .file(
            "a.env",
            "A=1\nB=1\n# note\nexport C = x#y # note\nF='$D\\n'\nG=\"$D\\t\\$\n$B\"",
        )
        .file("b.env", "B=2")
        .file(".env", "D=file\nE=file")
        .variable("E", "shell");
    assert_eq!(
        project.document()["services"]["web"]["environment"],
        json!({"A": "own", "B": "2", "C": "x#y", "D": "file", "E": "shell", "F": "$$D\\n", "G": "file\t$$\n1"})
    );
}

#[test]
fn unquoted_scalars_are_rewritten_with_a_warning() {
    let project = web("environment: {A: no, B: 1.10, C: 0123, D: '007', E: true}, ports: [22:22]");
    let web = &project.document()["services"]["web"];
    assert_eq!(
        web["environment"],
        json!({"A": "no", "B": "1.1", "C": "83", "D": "007", "E": "true"})
    );
    assert_eq!(web["ports"][0]["published"], "22");
    expect![[r#"
        compose.yaml:2:24: warning: services.web.environment.B: Compose rewrites this number, boolean or date, and so does skep: put it in quotes to keep it as it is written
        compose.yaml:2:33: warning: services.web.environment.C: Compose rewrites this number, boolean or date, and so does skep: put it in quotes to keep it as it is written
    "#]].assert_eq(&project.report());
}

#[test]
fn a_command_has_no_comments_and_ends_at_an_operator() {
    let project = web("command: 'serve --password $PW --all && echo done'").variable("PW", "#k3Xq");
    assert_eq!(
        project.container()["args"],
        json!(["serve", "--password", "#k3Xq", "--all"])
    );
    expect![[r#"
        compose.yaml:2:3: warning: services.web.command: the command ends before `&&`, as with Compose: write [sh, -c, '…'] to have a shell run all of it
    "#]].assert_eq(&project.report());
}

#[test]
fn the_callers_name_wins_and_is_a_variable() {
    let mut project = compose("name: Own.Name\nservices: {web: {image: $COMPOSE_PROJECT_NAME}}");
    assert_eq!(project.container()["image"], "ownname");
    project = project.variable("COMPOSE_PROJECT_NAME", "from_variable");
    assert_eq!(project.container()["image"], "from_variable");
    project.input.name = Some("given".to_owned());
    assert_eq!(project.container()["image"], "given");
}

#[test]
fn a_service_has_the_names_of_its_containers_and_networks() {
    let project = compose(
        "name: my_shop\nservices: {db: {image: db, networks: [default, b]}}\nnetworks: {b: {name: back}}",
    );
    assert_eq!(
        project.object("Service", "db")["metadata"]["annotations"]["skep.io/compose-name"],
        "db,.back,.my_shop_default,my_shop-db-,my_shop_db_"
    );
}

#[test]
fn later_files_are_merged_over_earlier_ones() {
    let over = "
services:
  web:
    command: c
    environment: {B: 3}
    volumes: ['/new:/a']
    cap_add: [KILL, CHOWN]
    ports: !reset []
    tmpfs: !override [/y]";
    let base = web(
        "command: a b, environment: [A=1, B=2], volumes: ['/old:/a'], cap_add: [KILL], ports: [80], tmpfs: /x",
    );
    let merged =
        web("command: c, environment: [A=1, B=3], volumes: ['/new:/a'], cap_add: [KILL, CHOWN], tmpfs: /y");
    assert_eq!(base.source("over.yaml", over).document(), merged.document());
}

#[test]
fn extended_and_included_files_have_their_own_directories() {
    let project =
        compose("include: [db/compose.yaml]\nservices: {web: {extends: {file: lib/base.yaml, service: b}}}")
            .file(
                "lib/base.yaml",
                "services: {a: {image: a, env_file: .\\a.env}, b: {extends: a, depends_on: [db]}}",
            )
            .file("lib/a.env", "A=1")
            .file("db/compose.yaml", "services: {db: {image: $IMAGE}}")
            .file("db/.env", "IMAGE=db");
    let services = &project.document()["services"];
    assert_eq!([&services["db"]["image"], &services["web"]["image"]], ["db", "a"]);
    assert_eq!(services["web"]["environment"], json!({"A": "1"}));
    assert!(services["web"]["depends_on"]["db"].is_object());
}

#[test]
fn a_service_with_a_profile_is_left_out_until_it_is_enabled() {
    let project = compose("services: {a: {image: a}, b: {image: b, profiles: [debug]}}");
    assert_eq!(project.workload()["metadata"]["name"], "a");
    assert_eq!(
        project.variable("COMPOSE_PROFILES", "x,debug").workload()["metadata"]["name"],
        "b"
    );
}

#[test]
fn files_of_windows_read_like_clean_ones() {
    let encoders: [fn(&str) -> Vec<u8>; 4] = [
        |text| text.into(),
        |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        |text| text.replace('\n', "\r").into(),
        |text| {
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect()
        },
    ];
    for save in encoders {
        let project = compose(save(
            "services:\n  web:\n    image: web\n    command:\n    - |\n      $A\n      b\n",
        ));
        assert_eq!(
            project.file(".env", save("A=ä\n")).container()["args"],
            json!(["ä\nb\n"])
        );
    }
}
