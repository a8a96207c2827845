//! The verbs and flags of `docker compose` that `skep stack` lacks, each with what to do instead. A test compares these lists with
//! the help of the real program.

/// Verbs, and the advice.
const VERBS: &[(&str, &str)] = &[
    ("attach", "use `skep attach POD -n STACK`"),
    ("bridge", "`skep convert` prints a project's manifests"),
    (
        "commit export",
        "run that command of `docker` on the container's node",
    ),
    (
        "create",
        "pods are created when they start: use `up`, or `pull` and `build`",
    ),
    ("events", "use `skep events -n STACK`"),
    ("pause unpause", "use `stop` and `start`"),
    ("publish", "`skep bundle create` packs a project"),
    (
        "push",
        "use `docker push`, or `skep image push` for the cluster's registry",
    ),
    ("stats", "use `skep top pods -n STACK`"),
    ("version", "use `skep version`"),
    ("volumes", "use `skep volume ls -n STACK`"),
    (
        "wait",
        "use `run`, which ends with its command's exit code, or `skep wait`",
    ),
    ("watch", "run `up --build` after a change"),
];

pub(super) const GRACE: &str =
    "write `stop_grace_period` in the file, or use `kill`; `--timeout 90s`, with a unit, limits the wait";
const IN_FILE: &str = "write that in the file";
const NEEDLESS: &str = "leave it out";

/// Verbs (`stack` for the place before the verb), their flags, and the advice.
const FLAGS: &[(&str, &str, &str)] = &[
    ("stack", "--all-resources --compatibility --parallel", NEEDLESS),
    (
        "stack",
        "--ansi --progress",
        "the output is plain; --no-color and --quiet make it plainer",
    ),
    (
        "stack build config cp exec images kill logs ls port ps pull restart run scale start stop top",
        "--dry-run",
        "only `up --dry-run` and `down --dry-run` print a plan",
    ),
    (
        "up",
        "--attach --attach-dependencies --no-attach --menu --no-log-prefix --timestamps",
        "`up` never stays attached: use `logs -f`",
    ),
    (
        "up",
        "--abort-on-container-exit --abort-on-container-failure --exit-code-from",
        "use `run --rm SERVICE`, which ends with the service's exit code",
    ),
    (
        "up",
        "--always-recreate-deps",
        "name the dependencies too, with --force-recreate",
    ),
    (
        "up",
        "--no-recreate",
        "use `start`, or name the new services with --no-deps",
    ),
    ("up", "--no-start", "use `pull` and `build`"),
    ("up", "--quiet-build --quiet-pull", "use --quiet"),
    (
        "up",
        "-V --renew-anon-volumes",
        "stop the service, and delete the volume's claim",
    ),
    ("up", "--scale", "use `scale SERVICE=N` afterwards"),
    ("up", "-w --watch", "run `up --build` after a change"),
    ("up", "-y --yes", "`up` asks nothing"),
    ("up down stop restart", "-t", GRACE),
    ("down", "--rmi", "use `skep image prune` and `docker image prune`"),
    (
        "rm",
        "-f --force -s --stop",
        "`rm` removes whole stacks, and a stopped service has no container to remove",
    ),
    ("ps", "--status", "use `--filter state=Running`"),
    ("ps", "--no-trunc --orphans", "the list is always complete"),
    ("ls", "-a --all", "the list is always complete"),
    ("logs", "--until", "add --timestamps, and filter the lines"),
    (
        "exec",
        "--privileged",
        "write `privileged: true` in the file, or use `skep debug`",
    ),
    (
        "run",
        "--cap-add --cap-drop --env-from-file -l --label -v --volume",
        IN_FILE,
    ),
    (
        "run",
        "-p --publish -P --service-ports --use-aliases",
        "a one-off pod has no ports or names: use `up SERVICE`, or `skep port-forward`",
    ),
    ("run", "--name", "`run -d` prints the pod's name"),
    ("run", "--build --pull", "run `build` or `pull` first"),
    (
        "run",
        "-q --quiet --quiet-build --quiet-pull",
        "standard output has only that of the command",
    ),
    ("run kill", "--remove-orphans", "use `up --remove-orphans`"),
    (
        "pull",
        "--ignore-buildable",
        "services with `build` are always left out",
    ),
    ("pull", "--include-deps", "name the dependencies too"),
    (
        "pull",
        "--policy",
        "`pull` always pulls, and `up` pulls what is missing",
    ),
    ("cp", "--all", "use `skep cp` for a one-off pod"),
    ("cp", "-a --archive", "run chown afterwards"),
    ("cp", "-L --follow-link", "name the link's target"),
    ("port", "--index", "all replicas have the same published port"),
    (
        "restart scale",
        "--no-deps",
        "new pods wait for their dependencies, so these are started; no others are touched",
    ),
    (
        "config",
        "--environment --hash --lock-image-digests --models --no-consistency --no-env-resolution --no-interpolate \
         --no-normalize --no-path-resolution --resolve-image-digests --variables",
        "use `docker compose config`, which reads the same files",
    ),
    ("build", "--provenance --sbom --ssh", IN_FILE),
    (
        "build",
        "--builder --check -m --memory --print --push",
        "use `docker compose build`; `up` takes its images",
    ),
    ("build", "--with-dependencies", "name the dependencies too"),
];

pub(super) fn of_verb(verb: &str) -> Option<&'static str> {
    VERBS
        .iter()
        .find(|(verbs, _)| lists(verbs, verb))
        .map(|(_, advice)| *advice)
}

pub(super) fn of_flag(verb: &str, flag: &str) -> Option<&'static str> {
    let found = FLAGS
        .iter()
        .find(|(verbs, flags, _)| lists(verbs, verb) && lists(flags, flag));
    found.map(|(.., advice)| *advice)
}

fn lists(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}
