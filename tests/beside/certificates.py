"""Has kube-apiserver and skep call the same webhooks, and compares which certificates and bundles they trust.

    certificates.py KUBECONFIG_OF_KUBERNETES KUBECONFIG_OF_SKEP

A case differs from the usual chain in one property, or in three that are drawn. Prints each different verdict that is not explained here.
"""

import base64
import datetime
import ipaddress
import json
import random
import ssl
import sys
import tempfile
import threading
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from http.server import BaseHTTPRequestHandler, HTTPServer

from compare import ADMISSION, Request, Server
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID as Purpose
from documents import Json

Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey
Case = dict[str, str]

DRAWN = 150
KEYS: dict[str, Callable[[], Key]] = {
    "p256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "p384": lambda: ec.generate_private_key(ec.SECP384R1()),
    "p521": lambda: ec.generate_private_key(ec.SECP521R1()),
    "rsa2048": lambda: rsa.generate_private_key(65537, 2048),
    "rsa4096": lambda: rsa.generate_private_key(65537, 4096),
    "ed25519": ed25519.Ed25519PrivateKey.generate,
}
PURPOSES = {"server": [Purpose.SERVER_AUTH], "client": [Purpose.CLIENT_AUTH], "any": [Purpose.ANY_EXTENDED_KEY_USAGE]}
DAYS = {"valid": (-1, 30), "expired": (-30, -1), "future": (1, 30)}
# The first value of each property is the usual one.
PROPERTIES = {
    "chain": ["root", "intermediate", "self-signed", "intermediate not sent", "root sent first"],
    "bundle": ["root", "issuer", "leaf", "stranger", "namesake", "namesake and root", "text around", "CRLF", "after a broken block"],
    "hash": ["sha256", "sha384", "sha512", "pss"],
    "leaf key": list(KEYS),
    "leaf time": list(DAYS),
    "leaf purpose": ["server", "unstated", "client", "any"],
    "leaf role": ["leaf", "unstated", "ca"],
    "leaf name": ["address", "other address", "common name only"],
    "leaf extension": ["none", "unknown", "unknown and critical"],
    "root key": list(KEYS),
    "root time": list(DAYS),
    "root purpose": ["unstated", "server", "client"],
    "root role": ["ca", "ca of leaves", "unstated", "leaf"],
    "root usage": ["unstated", "certificates", "signatures"],
    "root addresses": ["any", "these", "others"],
    "intermediate time": list(DAYS),
    "intermediate role": ["ca", "leaf"],
}
# A bundle's certificate stands for its name, its key and its name constraints, as in RFC 5280. A site keeps its webhooks when their CA
# expires, and an upgrade cuts off none that works.
ONLY_SKEP_TRUSTS = {
    *(("root time", value) for value in ("expired", "future")),
    *(("root role", value) for value in ("ca of leaves", "unstated", "leaf")),
    ("root purpose", "client"),
    ("root usage", "signatures"),
}
# webpki refuses this. The words are those of skep's error.
ONLY_KUBERNETES_TRUSTS = {("leaf role", "ca"): "basicConstraints=CA:FALSE"}


@dataclass
class Issued:
    certificate: x509.Certificate
    key: Key

    def pem(self) -> bytes:
        return self.certificate.public_bytes(serialization.Encoding.PEM)


@cache
def key_of(kind: str, _holder: str) -> Key:
    return KEYS[kind]()


def extensions(case: Case, holder: str) -> list[tuple[x509.ExtensionType, bool]]:
    """With their criticality."""
    own = {name.removeprefix(f"{holder} "): value for name, value in case.items() if name.startswith(f"{holder} ")}
    found: list[tuple[x509.ExtensionType, bool]] = []
    if (role := own.get("role", "ca")) != "unstated":
        found.append((x509.BasicConstraints(role != "leaf", 0 if role == "ca of leaves" else None), True))
    if own.get("purpose") in PURPOSES:
        found.append((x509.ExtendedKeyUsage(PURPOSES[own["purpose"]]), False))
    if (usage := own.get("usage", "unstated")) != "unstated":
        found.append((x509.KeyUsage(True, False, False, False, False, usage == "certificates", False, False, False), True))
    if (addresses := own.get("addresses", "any")) != "any":
        permitted = ipaddress.ip_network("127.0.0.0/8" if addresses == "these" else "192.0.2.0/24")
        found.append((x509.NameConstraints([x509.IPAddress(permitted)], None), True))
    if own.get("name") in ("address", "other address"):
        address = ipaddress.ip_address("127.0.0.1" if own["name"] == "address" else "192.0.2.1")
        found.append((x509.SubjectAlternativeName([x509.IPAddress(address)]), False))
    if (extension := own.get("extension", "none")) != "none":
        found.append((x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\x05\x00"), "critical" in extension))
    return found


def issue(case: Case, holder: str, issuer: Issued | None = None, name: str = "") -> Issued:
    key = key_of(case.get(f"{holder} key", "p256"), holder)
    subject = x509.Name.from_rfc4514_string(f"CN={name or holder}")
    begin, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days) for days in DAYS[case.get(f"{holder} time", "valid")])
    issuer_name = issuer.certificate.subject if issuer else subject
    builder = x509.CertificateBuilder(issuer_name, subject, key.public_key(), x509.random_serial_number(), begin, end)
    for extension, is_critical in extensions(case, holder):
        builder = builder.add_extension(extension, is_critical)
    signer = issuer.key if issuer else key
    digest = hashes.SHA384() if case["hash"] == "sha384" else hashes.SHA512() if case["hash"] == "sha512" else hashes.SHA256()
    is_pss = case["hash"] == "pss" and isinstance(signer, rsa.RSAPrivateKey)
    pss = padding.PSS(padding.MGF1(digest), padding.PSS.DIGEST_LENGTH) if is_pss else None
    return Issued(builder.sign(signer, None if isinstance(signer, ed25519.Ed25519PrivateKey) else digest, rsa_padding=pss), key)


def material(case: Case) -> tuple[bytes, bytes]:
    """The webhook's chain and key, and the bundle."""
    root = issue(case, "root")
    issuer = {"root": root, "self-signed": None}.get(case["chain"], issue(case, "intermediate", root))
    leaf = issue(case, "leaf", issuer, "127.0.0.1")
    sent = {"intermediate": [issuer], "root sent first": [root, issuer]}.get(case["chain"], [])
    key = leaf.key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    top = (root if issuer else leaf).pem()
    namesake = issue(case, "stranger", name="root").pem()
    bundle = {
        "issuer": (issuer or leaf).pem(),
        "leaf": leaf.pem(),
        "stranger": issue(case, "stranger").pem(),
        "namesake": namesake,
        "namesake and root": namesake + top,
        "text around": b"# Our CA\n" + top + b"\nthe end",
        "CRLF": top.replace(b"\n", b"\r\n"),
        "after a broken block": b"-----BEGIN CERTIFICATE-----\n?\n-----END CERTIFICATE-----\n" + top,
    }
    return b"".join(one.pem() for one in [leaf, *sent] if one) + key, bundle.get(case["bundle"], top)


class Denial(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        response = {"uid": review.pop("request")["uid"], "allowed": False, "status": {"code": 418, "message": "reached"}}
        body = json.dumps(review | {"response": response}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n")
        self.wfile.write(b"Content-Length: %d\r\n\r\n%s" % (len(body), body))


def webhook(number: int, case: Case) -> Json:
    """Starts it, and returns its configuration."""
    identity, bundle = material(case)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.NamedTemporaryFile() as file:
        file.write(identity)
        file.flush()
        context.load_cert_chain(file.name)
    server = HTTPServer(("127.0.0.1", 0), Denial)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=[60], daemon=True).start()
    return {
        "name": f"case{number}.example.com",
        "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}/", "caBundle": base64.b64encode(bundle).decode()},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        "objectSelector": {"matchLabels": {"case": str(number)}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }


def verdicts(server: Server, webhooks: list[Json]) -> list[str]:
    """For each webhook `trusted`, or why its call has failed."""
    for hook in webhooks:
        configuration = {"metadata": {"name": hook["name"]}, "webhooks": [hook]}
        configuration |= {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
        answer = server.send(Request("", "POST", f"{ADMISSION}/validatingwebhookconfigurations", configuration))
        assert answer.code == 201, answer

    def verdict(hook: Json, until: int = 0) -> str:
        document = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "labels": hook["objectSelector"]["matchLabels"]}}
        answer = server.send(Request("", "POST", "/api/v1/namespaces/default/configmaps?dryRun=All", document, until=until))
        assert answer.code in (418, 500), answer
        return "trusted" if answer.code == 418 else str(answer.body["message"])

    # The last case is the usual one.
    verdict(webhooks[-1], until=418)
    return [verdict(hook) for hook in webhooks]


def deviations() -> list[Case]:
    draw = random.Random(0)
    singles = [{name: value} for name, values in PROPERTIES.items() for value in values[1:]]
    chains = [one | {"chain": chain} for one in singles for chain in ("intermediate", "self-signed") if "chain" not in one]
    drawn = [{name: draw.choice(PROPERTIES[name][1:]) for name in draw.sample(list(PROPERTIES), 3)} for _ in range(DRAWN)]
    return [*singles, *chains, *drawn, {}]


def main() -> int:
    cases = deviations()
    usual = {name: values[0] for name, values in PROPERTIES.items()}
    webhooks = [webhook(number, usual | case) for number, case in enumerate(cases)]
    theirs, ours = (verdicts(Server(kubeconfig), webhooks) for kubeconfig in sys.argv[1:3])
    faults: list[str] = []
    unused = ONLY_SKEP_TRUSTS | ONLY_KUBERNETES_TRUSTS.keys()
    for case, their, our in zip(cases, theirs, ours, strict=True):
        if (their == "trusted") != (our == "trusted"):
            fitting = ONLY_SKEP_TRUSTS if our == "trusted" else {cause for cause, words in ONLY_KUBERNETES_TRUSTS.items() if words in our}
            causes = fitting & case.items()
            unused -= causes
            faults += [] if causes else [f"{case}: {their}; skep: {our}"]
    faults += [f"no longer differs: {cause}" for cause in unused]
    print(*faults, f"{len(cases)} cases, {theirs.count('trusted')} trusted, {len(faults)} faults", sep="\n")
    return int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
