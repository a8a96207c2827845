"""Draws the story of one pod from a seed: its volumes, mounts, users, init containers, sidecars and hooks.

The story records what each container sees, before and after an update of its volumes; what had happened before each container
started and ended; and what the kubelet's directory holds. `python pods.py SEED` prints it.
"""

import random
import sys
from dataclasses import dataclass, field

import yaml
from cluster import Json

HOME = "$WORK/$NAMESPACE"
GENERATED = ("configMap", "secret", "downwardAPI", "projected")
WRITABLE = ("emptyDir", "memory", "hostPath", "claim")
MODES = (0o400, 0o440, 0o555, 0o600, 0o644, 0o755)
READY = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}


@dataclass
class Volume:
    name: str
    kind: str
    source: Json
    # Paths within a generated volume.
    files: list[str] = field(default_factory=list)


@dataclass
class Mount:
    volume: Volume
    path: str
    sub_path: str = ""
    is_read_only: bool = False

    def holds_mounts(self) -> bool:
        """The kubelet makes mount points in a whole generated volume, and the runtime in a writable one."""
        return not self.sub_path if self.volume.kind in GENERATED else not self.is_read_only

    def is_file(self) -> bool:
        return self.sub_path in self.volume.files


@dataclass
class Container:
    name: str
    role: str
    mounts: list[Mount]
    # What the next container has to wait for: `postStart`, `startupProbe`, or nothing.
    gate: str
    has_pre_stop: bool
    security: Json


class Draw:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some(self, **choices: tuple[Json, ...]) -> dict[str, Json]:
        """Each key has one of its values, or is absent."""
        return {key: self.random.choice(values) for key, values in choices.items() if self.chance(0.45)}

    def volume(self, name: str, kind: str) -> Volume:
        mode = self.some(defaultMode=MODES)
        items = [{"key": "key", "path": "key"} | self.some(mode=MODES), {"key": "other", "path": "in/other"} | self.some(mode=MODES)]
        listed = {"items": items} if self.chance(0.5) else {}
        files = ["key", "in/other"] if listed else ["key", "other"]
        labels = {"items": [{"path": "in/labels", "fieldRef": {"fieldPath": "metadata.labels"}} | self.some(mode=MODES)]}
        match kind:
            case "configMap":
                return Volume(name, kind, {kind: {"name": "a"} | mode | listed}, files)
            case "secret":
                return Volume(name, kind, {kind: {"secretName": "a"} | mode | listed}, files)
            case "downwardAPI":
                return Volume(name, kind, {kind: labels | mode}, ["in/labels"])
            case "projected":
                sources: list[Json] = [{self.random.choice(["configMap", "secret"]): {"name": "a"} | listed}, {"downwardAPI": labels}]
                sources += [{"serviceAccountToken": {"path": "token"}}, {"secret": {"name": "absent", "optional": True}}]
                return Volume(name, kind, {kind: {"sources": sources} | mode}, [*files, "in/labels"])
            case "hostPath":
                return Volume(name, kind, {kind: {"path": f"{HOME}/{name}", "type": "DirectoryOrCreate"}})
            case "claim":
                return Volume(name, kind, {"persistentVolumeClaim": {"claimName": "a"}})
            case _:
                return Volume(name, kind, {"emptyDir": {"medium": "Memory"} if kind == "memory" else {}})

    def mount(self, volumes: list[Volume], earlier: list[Mount], container: str) -> Mount:
        volume = self.random.choice(volumes)
        name = f"{container}-{len(earlier)}"
        parents = [one for one in earlier if one.holds_mounts()]
        parent = self.random.choice(parents) if parents and self.chance(0.6) else None
        path = f"{parent.path}/{self.random.choice(['', 'deep/'])}{name}" if parent else f"/v/{name}"
        parts = ["part", "part/of/it"]
        if volume.kind in GENERATED:
            # The kubelet's mount points are directories.
            parts = [] if parent and parent.volume.kind in GENERATED else list(volume.files)
            parts += ["in"] * any(file.startswith("in/") for file in volume.files)
        sub_path = self.random.choice(parts) if parts and self.chance(0.35) else ""
        return Mount(volume, path, sub_path, self.chance(0.25))

    def container(self, name: str, role: str, volumes: list[Volume]) -> Container:
        mounts: list[Mount] = []
        for _ in range(self.random.randint(1, 4)):
            mounts.append(self.mount(volumes, mounts, name))
        self.random.shuffle(mounts)
        gates = {"init": [""], "sidecar": ["", "postStart", "startupProbe"], "main": ["", "postStart"]}[role]
        security = self.some(runAsUser=(0, 1000, 1234), runAsGroup=(0, 50, 4000), readOnlyRootFilesystem=(True,))
        return Container(name, role, mounts, self.random.choice(gates), role != "init" and self.chance(0.5), security)

    def pod_security(self) -> Json:
        # containerd refuses a sandbox with a group and no user.
        user = self.some(runAsUser=(1000, 1234))
        return (user and user | self.some(runAsGroup=(1000, 4000))) | self.some(
            fsGroup=(2000, 50),
            fsGroupChangePolicy=("Always", "OnRootMismatch"),
            supplementalGroups=([3000], [50, 3000]),
            supplementalGroupsPolicy=("Merge", "Strict"),
        )


def shell(script: str) -> list[str]:
    return ["sh", "-c", script]


def report(marks: list[str], file: str) -> str:
    """A script that writes which of the marks exist. Only those are asked for whose order Kubernetes fixes."""
    return f"for mark in {' '.join(marks)}; do [ ! -e /trace/$mark ] || echo $mark; done >/trace/{file}"


def container_spec(one: Container, containers: list[Container]) -> Json:
    index = containers.index(one)
    before = [f"{other.name}.done" for other in containers[:index] if other.role == "init" or other.gate]
    later = [f"{other.name}.ended" for other in containers[index + 1 :] if other.role != "init"]
    at_end = [f"{one.name}.preStop"] * one.has_pre_stop + (later if one.role == "sidecar" else [])
    finish = f"sleep 2; touch /trace/{one.name}.done"
    script = report(before, f"{one.name}.start")
    if one.role == "init":
        writable = (mount for mount in one.mounts if mount.volume.kind in WRITABLE)
        script += "".join(f"; echo {one.name} >{mount.path}/written" for mount in writable) + f"; {finish}"
    else:
        script += f"; trap '{report(at_end, f'{one.name}.stop')}; sleep 1; touch /trace/{one.name}.ended; exit' TERM"
        script += f"; {finish}" * (one.gate == "startupProbe") + "; while :; do sleep 3600 & wait; done"
    mounts = [
        {"name": mount.volume.name, "mountPath": mount.path, "subPath": mount.sub_path, "readOnly": mount.is_read_only}
        for mount in one.mounts
    ]
    spec: Json = {"name": one.name, "command": shell(script), "securityContext": one.security}
    spec["volumeMounts"] = [*mounts, {"name": "trace", "mountPath": "/trace"}]
    if one.role == "sidecar":
        spec["restartPolicy"] = "Always"
    if one.gate == "startupProbe":
        spec["startupProbe"] = {"exec": {"command": ["cat", f"/trace/{one.name}.done"]}, "periodSeconds": 1, "failureThreshold": 100}
    if one.gate == "postStart":
        spec.setdefault("lifecycle", {})["postStart"] = {"exec": {"command": shell(finish)}}
    if one.has_pre_stop:
        spec.setdefault("lifecycle", {})["preStop"] = {"exec": {"command": shell(f"sleep 1; touch /trace/{one.name}.preStop")}}
    return spec


def found(mount: Mount, container: Container, kind: str) -> str:
    """A script that lists a mount's own files or directories."""
    inner = "".join(f" -o -path {other.path}" for other in container.mounts if other.path.startswith(f"{mount.path}/"))
    return f"find -L {mount.path} \\( -name '..*'{inner} \\) -prune -o -type {kind} -print 2>/dev/null | sort"


def contents(container: Container) -> dict[str, str]:
    return {
        f"text of {mount.path}": f"{found(mount, container, 'f')} | grep -v /token$ | xargs -r grep -H ''" for mount in container.mounts
    }


def sights(container: Container) -> dict[str, str]:
    scripts = {"user": "id; echo $HOME; touch /tmp"} | contents(container)
    for mount in container.mounts:
        title = f"{'generated' if mount.volume.kind in GENERATED else mount.volume.kind} {mount.path}"
        scripts[f"files of {title}"] = f"{found(mount, container, 'f')} | xargs -r stat -Lc '%n %a %u:%g'"
        scripts[f"writing to {title}"] = f"touch {mount.path}"
        if not mount.is_file():
            scripts[f"directories of {title}"] = f"{found(mount, container, 'd')} | xargs -r stat -Lc '%n %u:%g'"
            scripts[f"modes of {title}"] = f"{found(mount, container, 'd')} | xargs -r stat -Lc %a | xargs"
    return scripts


def claim_steps() -> list[Json]:
    common = {"storageClassName": "$NAMESPACE", "accessModes": ["ReadWriteOnce"]}
    here = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["$NODE"]}]}]}
    offered = {"capacity": {"storage": "1Mi"}, "local": {"path": f"{HOME}/claim"}, "nodeAffinity": {"required": here}}
    wanted = {"resources": {"requests": {"storage": "1Mi"}}, "volumeName": "$NAMESPACE"}
    return [
        {"create": {"kind": "PersistentVolume", "metadata": {"name": "$NAMESPACE"}, "spec": common | offered}},
        {"create": {"kind": "PersistentVolumeClaim", "metadata": {"name": "a"}, "spec": common | wanted}},
        {"wait": "persistentvolumeclaims/a", "has": {"status": {"phase": "Bound"}}},
    ]


def update_steps(running: list[Container]) -> list[Json]:
    """The kubelet renews all volumes of a pod when the pod changes."""
    return [
        {"patch": "configmaps/a", "with": {"data": {"key": "new", "added": "new"}}},
        {"patch": "secrets/a", "with": {"stringData": {"key": "new", "added": "new"}}},
        {"run": "kubectl annotate pod a --overwrite at=$RANDOM; kubectl exec a -c main0 -- grep new /witness/key"},
        {"patch": "pods/a", "with": {"metadata": {"labels": {"tier": "new"}}}},
        {"run": "kubectl exec a -c main0 -- grep new /witness/labels"},
        *({"inside": f"a -c {one.name}", "as": f"{one.name} updated", "see": contents(one)} for one in running),
    ]


def node_steps(volumes: list[Volume]) -> list[Json]:
    """As Velero's node agent, which comes later than the pod, looks for the data of volumes."""
    reader = {"name": "main", "volumeMounts": [{"name": "pods", "mountPath": "/pods"}]}
    spec = {"containers": [reader], "volumes": [{"name": "pods", "hostPath": {"path": "$WORK/kubelet/pods"}}]}
    names = ["$NAMESPACE" if volume.kind == "claim" else volume.name for volume in volumes if volume.kind in WRITABLE]
    data = f"find {' '.join(f'*/{name}' for name in names) or 'none'} -maxdepth 1 2>/dev/null | sort"
    uid = "$(kubectl get pod a -o jsonpath={.metadata.uid})"
    return [
        {"create": {"kind": "Pod", "metadata": {"name": "reader"}, "spec": spec}},
        {"wait": "pods/reader", "has": READY},
        {"run": f'kubectl exec reader -- sh -c "cd /pods/{uid} && cd volumes 2>/dev/null; {data}"', "as": "node"},
        {"delete": "pods/reader"},
    ]


def story(seed: int) -> list[Json]:
    draw = Draw(seed)
    kinds = draw.random.sample(GENERATED, 2) + draw.random.sample(WRITABLE, 2)
    volumes = [draw.volume(f"volume{index}", kind) for index, kind in enumerate(kinds)]
    roles = draw.random.choices(["init", "sidecar"], k=draw.random.randint(0, 3)) + ["main"] * draw.random.randint(1, 2)
    containers = [draw.container(f"{role}{roles[:index].count(role)}", role, volumes) for index, role in enumerate(roles)]
    mounted = [volume for volume in volumes if any(mount.volume is volume for one in containers for mount in one.mounts)]
    running = [one for one in containers if one.role != "init"]
    specs = [container_spec(one, containers) for one in containers]
    specs[roles.index("main")]["volumeMounts"].append({"name": "witness", "mountPath": "/witness"})
    labels = {"downwardAPI": {"items": [{"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}}]}}
    witness = {"name": "witness", "projected": {"sources": [{"secret": {"name": "a"}}, labels]}}
    trace = {"name": "trace", "hostPath": {"path": f"{HOME}/trace"}}
    unused = {"name": "unused", "secret": {"secretName": "absent"}}
    spec = {
        "securityContext": draw.pod_security(),
        "initContainers": specs[: roles.index("main")],
        "containers": specs[roles.index("main") :],
        "volumes": [*({"name": one.name} | one.source for one in volumes), witness, trace, unused],
    }
    return [
        {"run": f"umask 022; mkdir -p {HOME}/claim/part; echo old >{HOME}/claim/part/file; mkdir -m 777 {HOME}/trace"},
        {"create": {"kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"key": "old", "other": "kept"}}},
        {"create": {"kind": "Secret", "metadata": {"name": "a"}, "stringData": {"key": "old", "other": "kept"}}},
        *(claim_steps() if "claim" in kinds else []),
        {"create": {"kind": "Pod", "metadata": {"name": "a", "labels": {"tier": "old"}}, "spec": spec}},
        {"wait": "pods/a", "has": READY},
        *({"inside": f"a -c {one.name}", "as": f"{one.name} sees", "see": sights(one)} for one in running),
        *update_steps(running),
        *node_steps(mounted),
        {"delete": "pods/a"},
        {"wait": "pods", "count": 0},
        {"run": f"cd {HOME}/trace; tail -v *.start *.stop", "as": "order"},
    ]


if __name__ == "__main__":
    print(yaml.safe_dump(story(int(sys.argv[1])), sort_keys=False))
