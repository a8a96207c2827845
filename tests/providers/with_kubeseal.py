"""Files of the real kubeseal open where `kubeseal --recovery-unseal` opens them, with the same content. Its Go templates judge skep's."""

import base64
import copy
import json
from pathlib import Path
from typing import Any

from harness import apply, attempt, has_values, ok, secret, start_server, until

VALUES = {
    "user": b"app",
    "password": 'p@ss "w"/<&>~*\\ä'.encode(),
    "db-name": b"shop",
    "binary": b"\xff\x00\n",
    "json": b'{"db": {"port": 5432}, "hosts": ["a", "b"]}',
}


def seal(name: str, key: str, scope: str, values: dict[str, bytes]) -> Any:
    plain = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": "shop", "labels": {"app": "db"}},
        "type": "example.com/login",
        "data": {name: base64.b64encode(value).decode() for name, value in values.items()},
    }
    return json.loads(ok(f"kubeseal --cert {key}.crt --scope {scope}", json.dumps(plain)))


def opens(sealed: Any, **metadata: object) -> bool:
    """Applies the file with other metadata, and compares the outcome with that of kubeseal."""
    sealed = copy.deepcopy(sealed)
    sealed["metadata"].update(metadata)
    name = sealed["metadata"]["name"]
    namespace = sealed["metadata"].setdefault("namespace", "shop")
    real = attempt("kubeseal --recovery-unseal --recovery-private-key old.key,new.key", json.dumps(sealed))
    ok("skep apply -f -", json.dumps(sealed))
    if real.returncode != 0:
        until(f"skep get sealedsecrets.bitnami.com {name} -n {namespace}", "no key opens it")
        return False
    expected = json.loads(real.stdout)
    made = secret(name, namespace)
    for key in expected["data"] | made["data"]:
        assert made["data"][key] == expected["data"][key], [key, *(base64.b64decode(one["data"][key]) for one in (made, expected))]
    assert (made["type"], made["metadata"]["labels"]) == (expected["type"], expected["metadata"]["labels"])
    return True


def imported_keys_open_a_file_that_has_waited() -> None:
    apply(json.dumps(seal("early", "new", "strict", {"user": b"app"})))
    until("skep get sealedsecrets.bitnami.com -n shop", "skep sealing-key import")
    assert "SealedSecret shop/early: cannot fill" in attempt("skep status").stdout
    secrets = [json.loads(ok(f"skep create secret tls {key} --cert {key}.crt --key {key}.key --dry-run -o json")) for key in ["old", "new"]]
    Path("backup.json").write_text("\ufeff" + json.dumps({"apiVersion": "v1", "kind": "List", "items": secrets}, indent=1), newline="\r\n")
    ok("skep sealing-key import backup.json")
    has_values("early", user=b"app")


def each_scope_opens_only_within_it() -> None:
    ok("skep create namespace other")
    for scope, expected in [("strict", [True, False, False]), ("namespace-wide", [True, True, False]), ("cluster-wide", [True, True, True])]:
        sealed = seal(scope, "old", scope, {"user": b"app"})
        assert [opens(sealed), opens(sealed, name=f"{scope}-renamed"), opens(sealed, namespace="other")] == expected, scope
    assert not opens(seal("widened", "old", "strict", {"user": b"app"}), annotations={"sealedsecrets.bitnami.com/cluster-wide": "true"})


def templates_give_the_same_bytes() -> None:
    sealed = seal("templates", "old", "strict", VALUES)
    lines = Path(__file__).with_name("templates.txt").read_text().splitlines()
    sealed["spec"]["template"]["data"] = {f"line-{number}": line for number, line in enumerate(lines, 1)}
    assert opens(sealed)


def own_sealed_secrets_go_on_beside_them() -> None:
    apply(ok("skep seal own -n shop --from-literal user=app"))
    has_values("own", user=b"app")
    assert ok("skep get sealedsecrets -n shop -o name") == "sealedsecret.skep.io/own\n"
    ok("skep sealing-key export all.pem; skep sealing-key import all.pem; skep sealing-key import new.key")
    assert Path("all.pem").read_text().count("BEGIN") == 3
    ok("skep delete sealedsecrets.bitnami.com early -n shop")
    until("! skep get secret early -n shop")


start_server()
# The controller writes PKCS #1, and OpenSSL PKCS #8.
ok("openssl genrsa -traditional -out new.key 4096; openssl genrsa -out old.key 2048")
ok("for key in old new; do openssl req -x509 -key $key.key -out $key.crt -subj /O=sealed-secret; done")
imported_keys_open_a_file_that_has_waited()
each_scope_opens_only_within_it()
templates_give_the_same_bytes()
own_sealed_secrets_go_on_beside_them()
