//! `skep attach`.

use skep_tests::{Cluster, assert_refused, words};

use super::{apply, process::Process};

#[test]
fn with_stdin_once_the_end_of_input_reaches_the_container_and_its_exit_code_comes_back() {
    let cluster = Cluster::start();
    apply(
        &cluster,
        "filter",
        "stdin: true, stdinOnce: true, command: [sh, -c, 'cat; echo done >&2; exit 3']",
        "restartPolicy: Never",
    );
    let outcome = cluster.skep_with_input(&words("attach -iq filter"), "hello\n");
    assert_eq!(
        (outcome.code, &*outcome.stdout, &*outcome.stderr),
        (3, "hello\n", "done\n")
    );
    assert_refused(&cluster.skep(&words("attach filter")), "is not running");
    apply(&cluster, "deaf", "", "nodeSelector: {disk: none}");
    assert_refused(&cluster.skep(&words("attach -i deaf")), "set `stdin: true`");
}

#[test]
fn a_shell_gets_the_terminals_size_and_outlasts_detaching() {
    let cluster = Cluster::start();
    apply(&cluster, "console", "stdin: true, tty: true, command: [sh]", "");
    let attach = || {
        let mut client = Process::start(cluster.command(&words("attach -it console")));
        client.read_until("Attached.");
        client
    };
    let mut first = attach();
    first.type_in("code=7; until busybox stty size | grep 97; do :; done\n");
    first.read_until("31 97");
    first.type_in("\x10\x11");
    assert_eq!(first.exit_code(), Some(0));
    let mut second = attach();
    second.type_in("exit $code\n");
    assert_eq!(second.exit_code(), Some(7));
}
