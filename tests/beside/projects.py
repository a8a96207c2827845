"""Generates Compose projects that are spread over an override file, an extended one and an included one: projects.py SEED"""

import json
import sys
from random import Random

SCALARS = ["0123", "089", "1.10", "1.0", ".5", "-0", "+1", "1e3", "1e7", "0.00001", "1_000", "0x1F", "0o17",
           "0b11", "12345678901234567890123", "True", "FALSE", "yes", "no", "~", "1:30", "2001-2-3", "2001-02-03T04:05:06.70+01:00", "1.2.3",
           "-x", "'0123'", '""', "$A", "${B:-b}", "${U:-${A}}", "${E-e}", "${E:+e}", "$$A", "a$", "${COMPOSE_PROJECT_NAME}"]
WORDS = [r"a", r"-b", r"#c", r"d#e", r"'f g'", r'"h i"', r"''", r'"j\nk"', r'"l\.m"', r"'n\o'", r"p\ q", r'\"r', r"$$s", r"$$(t u)", r"`v w`", r"&&", r">", r"2>&1", r"x;y", r"|", r'"&"', r"é"]
VALUES = ["a", "a b", "a #b", "a#b", " #a", "'$A \\n'", '"$A\\t\\$A\\\\"', '"a\nb"', "'a\\\\'", "'a\\'b'", "${U:-u}", "$$A", '"a" # b', "", "$OWN"]
DURATIONS = ["0s", "1s", "90s", "1500ms", "1h", "1m30s", "250us", "1.5h", "2d"]
SIZES = ["1000", "64m", "1.5g", "0.3G", "512kb", "2GiB"]

# The values of a service's keys, in YAML's flow style. Of a tuple, several are chosen for a list.
KEYS: dict[str, list[str] | tuple[str, ...]] = {
    "ports": ("80", "'80:80'", "8080:80/udp", "'127.0.0.1:81:81'", "'[::1]:82:82'", "90-92:70-72", "60-61", "9000-9005:83", "'127.0.0.1::84'",
              "{target: 85, published: 86, mode: host}", "{target: 87, published: '88', name: web, app_protocol: http}"),
    "expose": ("80", "'81'", "82/udp", "83/tcp", "84-86"),
    "volumes": ("data:/a", "./a:/a/", "../b:/b:ro", "/c", "/srv/d/:/d:ro,rslave", "~/e:/e:z", ".:/f:cached", "data:/g:nocopy", "other:/h:rw",
                "{type: bind, source: i, target: /i, bind: {create_host_path: false}}", "{type: tmpfs, target: /j, tmpfs: {size: 1m, mode: 01777}}",
                "{type: volume, source: data, target: /k, read_only: true, volume: {subpath: l}}"),
    "secrets": ("key", "{source: key, target: other, mode: 0400, uid: '1'}", "token"),
    "configs": ("text", "{source: text, target: /etc/text, mode: '0644'}"),
    "cap_add": ("NET_ADMIN", "KILL", "CHOWN"),
    "security_opt": ("no-new-privileges:true", "label=disable"),
    "dns": ("192.0.2.1", "192.0.2.2", "'$E'"),
    "tmpfs": ("/run", "/tmp:size=1m"),
    "devices": ("/dev/a", "/dev/b:/dev/a:r", "/dev/c:/dev/d"),
    "group_add": ("audio", "'20'"),
    "links": ("db", "db:database"),
    "volumes_from": ["[db]", "['db:ro']", "['container:other']"],
    "env_file": ["a.env", "[b.env, a.env]", "[{path: none.env, required: false}, ./b.env]"],
    "extra_hosts": ["[b=192.0.2.1]", "['a:192.0.2.2']", "{c: '::1'}"],
    "depends_on": ["[db]", "{db: {condition: service_healthy}}", "{db: {condition: service_started, restart: true, required: false}}"],
    "networks": ["[front]", "[default, back]", "{front: {aliases: [a, b], priority: 2}}", "{front: {aliases: [c]}, back: }"],
    "build": [".", "./app", "https://example.com/app.git#main", "{dockerfile: Other, target: a}", "{args: [A, U, B=1], tags: [a]}",
              "{context: ../app, args: {B: 1.10, C: }, labels: [a=b], shm_size: 1g, secrets: [token]}"],
    "healthcheck": ["{test: a || b, retries: 0}", "{test: [CMD, a], interval: DURATION}", "{disable: true}", "{start_period: DURATION, timeout: DURATION}"],
    "deploy": ["{}", "{replicas: 0}", "{mode: replicated, labels: [a=b]}", "{resources: {reservations: {cpus: '0.25', devices: [{capabilities: [gpu]}]}}}",
               "{update_config: {parallelism: 0, delay: DURATION, max_failure_ratio: 0.3}}", "{restart_policy: {condition: any, delay: DURATION}}",
               "{placement: {constraints: [node.role==manager], max_replicas_per_node: 1}}"],
    "logging": ["{driver: local}", "{driver: json-file, options: {max-file: 3}}", "{options: {max-size: 1m}}"],
    "ulimits": ["{nofile: 1024}", "{nofile: {soft: 1, hard: 2}}", "{memlock: {soft: -1, hard: -1}, nproc: 5}"],
    "sysctls": ["[a.b=1]", "{a.b: 2, c.d: 3}"],
    "gpus": ["[{count: all}]", "[{driver: nvidia, count: 2}]"],
    "stop_grace_period": DURATIONS,
    "mem_limit": SIZES,
    "shm_size": SIZES,
    "memswap_limit": ["-1", "1g"],
    "cpus": ["0.1", "'1.50'", "2"],
    "cpu_shares": ["512", "'2'"],
    "oom_score_adj": ["-500", "0"],
    "restart": ["no", "always", "on-failure:3"],
    "pull_policy": ["always", "if_not_present"],
    "pid": ["host", "service:db"],
    "user": ["'1:1'", "$A", "''"],
    "profiles": ["['on']", "['off']"],
    "x-own": ["{a: 1.10}", "{b: $A}"],
    **{key: ["true", "false", "'${U:-true}'"] for key in ("init", "tty", "read_only", "privileged")},
}

DEFINITIONS = """
networks: {front: {labels: [a=b]}, back: {internal: true, name: rear}, unused: }
volumes: {data: , other: {external: true}, unused: {driver: local}}
secrets: {key: {file: ./key}, token: {environment: A}}
configs: {text: {content: "$A $$A"}}
"""


def value(random: Random, key: str) -> str:
    if key in ("command", "entrypoint"):
        words = random.sample(WORDS, random.randint(0, 5))
        return json.dumps(" ".join(words) if random.random() < 0.8 else words)
    if key in ("environment", "labels"):
        names = random.sample(["A", "B", "OWN", "U", "X"], 3)
        if random.random() < 0.3:
            return json.dumps([name + random.choice(["", "=", "=1.10", "=$A=b"]) for name in names])
        return "".join(f"\n      {name}: {random.choice(SCALARS)}" for name in names)
    choices = KEYS[key]
    if isinstance(choices, tuple):
        return f"[{', '.join(random.sample(choices, random.randint(1, min(4, len(choices)))))}]"
    return random.choice(choices).replace("DURATION", random.choice(DURATIONS))


def service(random: Random, keys: list[str], tags: bool = False) -> str:
    """Some of the keys, as the lines of a service."""
    lines = ""
    for key in random.sample(keys, len(keys) * 2 // 3):
        tag = random.choice(["!reset ", "!override ", *[""] * 8]) if tags else ""
        lines += f"    {key}: {tag}{value(random, key)}\n"
    return lines


def variables(random: Random, names: str) -> str:
    forms = ["{}={}", "export {}={}", "export\t{} = {}", "{}: {}", "# note\n\n  {}={}"]
    return "".join(random.choice(forms).format(name, random.choice(VALUES)) + "\n" for name in names.split())


def generate(seed: int) -> dict[str, str]:
    """The files of a project, by their paths."""
    random = Random(seed)
    keys = [*random.sample(sorted(KEYS), 12), "command", "entrypoint", "environment", "labels"]
    extends = random.choice(["", "    extends: {file: lib/base.yaml, service: base}\n"])
    files = {
        ".env": "A=a\nE=\n" + variables(random, "B C"),
        "compose.yaml": f"include: [db/compose.yaml]\n{DEFINITIONS}services:\n  web:\n    image: web\n{extends}{service(random, keys)}",
        "lib/base.yaml": f"services:\n  base:\n{service(random, keys)}",
        "db/compose.yaml": "services:\n  db:\n    image: db\n" + service(random, ["build", "env_file", "environment", "ports", "command"]),
        "db/.env": variables(random, "B D"),
    }
    if random.random() < 0.7:
        files["compose.override.yaml"] = f"services:\n  web:\n{service(random, keys, tags=True)}"
    for directory in ("", "lib/", "db/"):
        files |= {f"{directory}a.env": variables(random, "A X Y") + "C\n", f"{directory}b.env": variables(random, "Y Z")}
    return files


if __name__ == "__main__":
    for path, text in generate(int(sys.argv[1])).items():
        print(f"--- {path}\n{text}")
