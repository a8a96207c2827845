"""Uses the cluster of KUBECONFIG through kr8s. The argument is an image with BusyBox."""

import sys
from urllib.request import urlopen

import kr8s
from kr8s.objects import Pod

FILE_BYTES = 8 << 20


def main(image: str) -> None:
    assert kr8s.whoami()
    waiting = Pod.gen(name="waiting", image=image)
    waiting.spec["nodeSelector"] = {"no": "such"}
    waiting.create()
    assert not list(waiting.logs())

    pod = Pod.gen(name="web", image=image)
    pod.create()
    pod.wait("condition=Ready", timeout=120)
    missing = pod.exec(["pg_dump"], check=False)
    assert missing.returncode != 0 and not missing.stdout and b"pg_dump" in missing.stderr, missing

    # The pod has not declared this port, at which the cluster's resolver answers too.
    pod.exec(["sh", "-c", f"head -c {FILE_BYTES} /dev/zero >/tmp/large && httpd -p 53 -h /tmp"])
    assert b"Name:" in pod.exec(["busybox", "nslookup", "-type=a", "kubernetes.default.svc.cluster.local"]).stdout
    with pod.portforward(53, local_port=None) as port, urlopen(f"http://127.0.0.1:{port}/large", timeout=120) as page:
        assert len(page.read()) == FILE_BYTES


if __name__ == "__main__":
    main(sys.argv[1])
