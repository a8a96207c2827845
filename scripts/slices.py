"""The slices of the soak."""

from dataclasses import dataclass, replace
from itertools import zip_longest

from common import ROOT

MINUTES_MAX = 20


@dataclass(frozen=True)
class Slice:
    name: str
    # For bash. $SEED is a fresh number at each run.
    command: str
    # An estimate for two cores, until the slice has passed once.
    minutes: int
    # Builds and installs. Does not count towards MINUTES_MAX.
    prepare: str
    # The time to plan for a build that cannot be resumed.
    prepare_minutes: int = 0
    # Multiplies MINUTES_MAX, for a story that cannot be divided.
    limit_factor: int = 1


def tests(name: str, args: str, minutes: int, variables: str = "") -> Slice:
    return Slice(name, f"{variables} ./dev test {args}".strip(), minutes, f"./dev test --no-run {args}")


def from_release(one: Slice) -> Slice:
    """For tests that begin on the program of the last release."""
    return replace(one, prepare=f"scripts/released && {one.prepare}")


def shards(name: str, args: str, count: int, minutes: int) -> list[Slice]:
    return [tests(f"{name}-{number}", f"{args} --shard {number}/{count}", minutes) for number in range(1, count + 1)]


def story(name: str, command: str, minutes: int, tools: str) -> Slice:
    return Slice(name, command, minutes, f'scripts/install engine {tools} && {{ [ -n "$SKEP_BIN" ] || ./dev build; }}')


def stems(pattern: str) -> list[str]:
    return sorted(path.stem for path in ROOT.glob(pattern))


def simulations() -> list[Slice]:
    return [
        Slice(f"sim-{layer}", f"./dev sim --layer {layer} --from $SEED --seeds {seeds}", 6, "./dev sim --help")
        for layer, seeds in [("store", 24), ("cluster", 12), ("workloads", 8)]
    ]


def proofs() -> list[Slice]:
    ignored = "--test network --run-ignored only"
    judge = "--test kubernetes_api judge"
    install_recorder = "scripts/install kubelet engine-28"
    return [
        tests("extremes", "--test extremes", 4, "SKEP_EXTREME_SEEDS=$SEED..$((SEED + 150))"),
        tests("replication-model", "--test model", 5, "SKEP_MODEL_FAULTS=3"),
        from_release(tests("site-lives", "--test operations --run-ignored only site::life", 14, "SKEP_SEED=$SEED SKEP_LIVES=2")),
        tests("endurance", "--test operations --run-ignored only site::endurance", 11, "SKEP_MINUTES=10"),
        from_release(tests("upgrade", "--test operations --run-ignored only site::upgrade", 5)),
        from_release(tests("released-fleet", "--test images --run-ignored only office::released", 2)),
        *(
            tests(f"fleet-year-{half}", "--test operations --run-ignored only --no-capture site::matrix::year", 14, f"SKEP_MONTHS={months}")
            for half, months in [(1, "1-6"), (2, "7-12")]
        ),
        tests("compose-days", "--test operations --run-ignored only site::stacks", 10, "SKEP_SEED=$SEED"),
        tests("dashboard-personas", "--test operations dashboard_operations --test-threads 2", 12, "PERSONAS=0,1,2,3"),
        tests("policy-pairs", "-p skep-net-kernel --run-ignored only", 6),
        tests("policy-matrix", f"{ignored} policy::", 10),
        tests("containerd-store", "--engine 28 --test docker", 3, "SKEP_IMAGE_STORE=containerd"),
        tests("many-pods", f"{ignored} single_node::", 5),
        tests("gateway-traefik", f"{ignored} gateway_api::", 3),
        Slice("beside", "./dev beside", 4, "./dev test --no-run --test kubernetes_api kube_apiserver"),
        Slice("recordings", f"tests/beside/judge/record && ./dev test {judge}", 8, f"{install_recorder} && ./dev test --no-run {judge}"),
        Slice(
            "generated-pods",
            f"export SKEP_POD_SEEDS=$SEED..$((SEED + 24)) && tests/beside/judge/record && ./dev test {judge}",
            8,
            f"{install_recorder} && ./dev test --no-run {judge}",
        ),
    ]


def matrix() -> list[Slice]:
    """Outside services are the same for each site, so one machine meets them."""
    parts = {"skep": "Skep,Netd,Proxy", "engine": "Dockerd,Containerd,Shim", "link": "Link,Clock", "own-disks": "DataDisk,EngineDisk"}
    parts |= {"data-disks": "ClassDisk,PathDisk"}
    once = {"repository": "RepositoryDisk", "network": "NameServer,Dhcp,Webhook", "sources": "Registry,Git,Vault", "acme": "Acme"}
    sites = {"2": (2, 2), "1": (1, 1), "3": (3, 3), "2-server": (2, 1), "3-leader": (3, 1)}
    args = "--test operations --run-ignored only --no-capture site::matrix::each"
    return [
        tests(f"matrix-{site}-{group}", args, 14, f"SKEP_MACHINES={machines} SKEP_VICTIM={victim} SKEP_CELLS={cells}")
        for site, (machines, victim) in sites.items()
        for group, cells in (parts | {"link": "Clock"} | once if machines == 1 else parts).items()
    ]


def machines() -> list[Slice]:
    minutes = {"out-of-memory": 4, "full-disk": 6, "pod-limits": 6, "storage": 10, "apparmor": 5, "vlans": 8, "far-server": 10}
    minutes |= {"no-memory-cgroup": 4, "selinux": 12, "small-board": 12}
    return [
        *(story(f"machine-{name}", f"./dev machine {name}", estimate, "emulator") for name, estimate in minutes.items()),
        story("machine-power-cut", "./dev machine power-cut.cut renamed", 8, "emulator"),
        replace(story("machine-data-disk", "./dev machine data-disk.cut late-disk.cut old-image", 20, "emulator"), limit_factor=2),
        replace(story("machine-wireguard", "./dev machine wireguard", 20, "emulator"), limit_factor=2),
        story("machine-shutdown", "./dev machine shutdown shutdown shutdown", 10, "emulator"),
        story("machine-crun-register", "./dev machine crun-register", 6, "emulator"),
        story("machine-tpm", "./dev machine tpm-seal tpm-boot tpm-lost", 10, "emulator tpm"),
        story("machine-firewalls", "./dev machine firewalls", 20, "emulator-firewalls"),
        Slice("machine-install", "./dev machine install", 20, "scripts/install emulator && ./dev package amd64", 90, limit_factor=2),
        Slice("machine-arm64", "./dev machine arm64", 20, "scripts/install emulator-arm64 && ./dev package arm64", 90, limit_factor=2),
    ]


def pairs() -> list[Slice]:
    commands = {name: f"./dev pair {name}" for name in ("volumes", "last-copy", "rebuilt", "shutdown", "speed", "memory", "cable")}
    commands |= {f"failover-{number}": f"FIRST_ROUND={2 * number - 1} ROUNDS=2 ./dev pair failover" for number in (1, 2, 3)}
    return [story(f"pair-{name}", command, 18, "emulator postgresql") for name, command in commands.items()]


def fuzzers() -> list[Slice]:
    return [
        Slice(f"fuzz-{target}", f"./dev fuzz {target} --seconds 300 --seed $SEED", 5, f"./dev fuzz {target} --seconds 0")
        for target in stems("fuzz/fuzz_targets/*.rs")
    ]


def all_slices() -> list[Slice]:
    """The families take turns, so that a short soak is a broad one."""
    long = "--long -E 'not test(twenty_machines)'"
    twenty = "--test images twenty_machines"
    families = [
        simulations(),
        proofs(),
        [*shards("long", long, 4, 8), tests("twenty-machines", twenty, 15)],
        machines(),
        matrix(),
        fuzzers(),
        shards("docker-28", "--engine 28", 8, 10),
        [story(f"program-{name}", f"./dev programs {name}", 4, "programs") for name in stems("tests/programs/*.yaml")],
        pairs(),
        shards("tests", "--workspace", 8, 11),
        [*shards("docker-28-long", f"--engine 28 {long}", 4, 8), tests("docker-28-twenty-machines", f"--engine 28 {twenty}", 15)],
    ]
    return [one for turn in zip_longest(*families) for one in turn if one]
