"""Signatures of the real notation get the same verdicts from `notation verify`, `skep image verify` and admission."""

import base64
import json
import shutil
import urllib.request
from pathlib import Path
from typing import Any

from harness import (
    MANIFEST_TYPE,
    apply,
    attempt,
    digest,
    document,
    empty_image,
    ok,
    refused,
    start,
    start_server,
    until,
)

REGISTRY = "127.0.0.1:5000"
API = f"http://{REGISTRY}/v2/web"
CONFIG = Path(".config/notation").absolute()
IDENTITY = r"x509.subject: C=DE, ST=Bavaria, O=Example\, Inc."
CA = ["basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign"]
SIGNER = ["basicConstraints=CA:false", "keyUsage=critical,digitalSignature", "extendedKeyUsage=codeSigning"]


def certificate(name: str, issuer: str | None, extensions: list[str], key: str = "P-256", owner: str = "Example, Inc.") -> None:
    """Writes NAME.key, and NAME.crt with the whole chain."""
    algorithm = key if key.startswith("rsa") else f"ec -pkeyopt ec_paramgen_curve:{key}"
    flags = " ".join(f"-addext {one}" for one in extensions) + (f" -CA {issuer}.crt -CAkey {issuer}.key" if issuer else "")
    subject = f"/C=DE/ST=Bavaria/O={owner}/CN={name}"
    ok(f"openssl req -x509 -config /dev/null -days 2 -nodes -newkey {algorithm} -keyout {name}.key -out {name}.crt -subj '{subject}' {flags}")
    if issuer:
        ok(f"cat {issuer}.crt >>{name}.crt")


def request(method: str, url: str, body: bytes | None = None, media_type: str = MANIFEST_TYPE) -> Any:
    headers = {"Content-Type": media_type, "Accept": f"{MANIFEST_TYPE}, application/vnd.oci.image.index.v1+json"}
    return urllib.request.urlopen(urllib.request.Request(url, body, headers, method=method))


def put_blob(content: bytes) -> None:
    location = request("POST", f"{API}/blobs/uploads/").headers["Location"]
    request("PUT", f"{location}&digest={digest(content)}", content, "application/octet-stream")


def push(tag: str) -> str:
    manifest, config = empty_image(tag)
    put_blob(config)
    request("PUT", f"{API}/manifests/{tag}", manifest)
    return f"{REGISTRY}/web@{digest(manifest)}"


def sign(image: str, signer: str, flags: str = "") -> str:
    key = {"name": signer, "keyPath": f"{Path.cwd()}/{signer}.key", "certPath": f"{Path.cwd()}/{signer}.crt"}
    (CONFIG / "signingkeys.json").write_text(json.dumps({"default": signer, "keys": [key]}))
    ok(f"notation sign --insecure-registry {flags} {image}")
    return image


def referrers_url(image: str) -> str:
    return f"{API}/manifests/sha256-{image[-64:]}"


def signature_of(image: str) -> tuple[Any, Any, bytes]:
    """The index of referrers, the signature's manifest, and its envelope."""
    index = json.load(request("GET", referrers_url(image)))
    manifest = json.load(request("GET", f"{API}/manifests/{index['manifests'][0]['digest']}"))
    return index, manifest, request("GET", f"{API}/blobs/{manifest['layers'][0]['digest']}").read()


def attach(image: str, envelope: bytes, like: str) -> str:
    """Stores any envelope as the only signature of an image."""
    index, manifest, _ = signature_of(like)
    put_blob(envelope)
    manifest["layers"][0].update(digest=digest(envelope), size=len(envelope))
    manifest["subject"]["digest"] = image.split("@")[1]
    content = json.dumps(manifest).encode()
    request("PUT", f"{API}/manifests/{digest(content)}", content)
    index["manifests"][0].update(digest=digest(content), size=len(content))
    request("PUT", referrers_url(image), json.dumps(index).encode(), index["mediaType"])
    return image


def signed_again(image: str, signer: str) -> str:
    """Gives the image's PS256 envelope a signer whom notation itself may refuse to sign with."""
    envelope = json.loads(signature_of(image)[2])
    pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest"
    ok(f"openssl dgst -sha256 -sign {signer}.key {pss} -out signature", f"{envelope['protected']}.{envelope['payload']}")
    envelope["signature"] = base64.urlsafe_b64encode(Path("signature").read_bytes()).decode().rstrip("=")
    envelope["header"]["x5c"] = Path(f"{signer}.crt").read_text().replace("\n", "").split("-----")[2::4]
    return attach(image, json.dumps(envelope).encode(), image)


def verify(image: str) -> str:
    return f"skep image verify {image} --notation-ca root.crt --notation-identity '{IDENTITY}'"


def agree(image: str, refusal: str | None = None) -> None:
    real = attempt(f"notation verify --insecure-registry {image}")
    assert (real.returncode == 0) == (refusal is None), (refusal, real)
    for line in [verify(image), f"skep run trial --dry-run=server --image {image}"]:
        if refusal is None:
            ok(line)
        else:
            refused(line, refusal)


def trust_root() -> None:
    store = CONFIG / "truststore/x509/ca/release"
    store.mkdir(parents=True)
    shutil.copy("root.crt", store)
    identities = {"trustedIdentities": [IDENTITY]}
    policy = {"name": "all", "registryScopes": ["*"], "signatureVerification": {"level": "strict"}, "trustStores": ["ca:release"]}
    (CONFIG / "trustpolicy.json").write_text(json.dumps({"version": "1.0", "trustPolicies": [{**policy, **identities}]}))
    bundle = "\ufeff" + Path("root.crt").read_text().replace("\n", "\r\n")
    apply(document("skep.io/v1", "ImagePolicy", "signed", {"signatures": {"notation": {"caBundle": bundle, **identities}}}))


def each_key_and_envelope_is_accepted() -> None:
    for key in ["rsa:2048", "rsa:3072", "rsa:4096", "P-256", "P-384", "P-521"]:
        name = key.replace(":", "")
        certificate(name, "issuing", SIGNER, key)
        for form in ["jws", "cose"]:
            agree(sign(push(name + form), name, f"--signature-format {form} --expiry 1h"))


def other_signers_are_refused() -> None:
    image = push("others")
    agree(image, "sign it with `notation sign`")
    certificate("foreign", None, SIGNER)
    agree(sign(image, "foreign"), "no certificate of the CA bundle")
    certificate("guest", "issuing", SIGNER, owner="Example")
    agree(sign(image, "guest"), "is not a trusted identity")
    agree(sign(image, "P-256"))


def unfit_chains_are_refused() -> None:
    certificate("tls", "issuing", [*SIGNER[:2], "extendedKeyUsage=serverAuth"], "rsa:2048")
    certificate("below-signer", "guest", SIGNER, "rsa:2048")
    certificate("extra", "issuing", CA)
    certificate("too-deep", "extra", SIGNER, "rsa:2048")
    certificate("unrelated", None, SIGNER, "rsa:2048")
    ok("cat issuing.crt >>unrelated.crt")
    image = sign(push("chains"), "rsa2048")
    agree(signed_again(image, "rsa2048"))
    agree(signed_again(image, "tls"), "is not for code signing")
    agree(signed_again(image, "below-signer"), "may not issue certificates")
    agree(signed_again(image, "too-deep"), "allows fewer CAs")
    agree(signed_again(image, "unrelated"), "no valid signature of its issuer")


def moved_and_altered_signatures_are_refused() -> None:
    image = push("P-256cose")
    other = push("other")
    envelope = signature_of(image)[2]
    agree(attach(other, envelope, image), "is for another image")
    for damaged in [envelope.replace(image[-64:].encode(), other[-64:].encode()), envelope[:-9], b"\x81" * 9000, b"\x9b" + b"\xff" * 8]:
        agree(attach(other, damaged, image), "is damaged")


def expired_signatures_and_certificates_are_refused() -> None:
    for form in ["jws", "cose"]:
        image = sign(push(f"expired-{form}"), "P-256", f"--signature-format {form} --expiry 1s")
        until(f"! notation verify --insecure-registry {image}")
        agree(image, "expired at")
        agree(sign(image, "P-256"))
    for shift in ["+3d", "-1d"]:
        refused(f"faketime --exclude-monotonic -f {shift} {verify(push('others'))}", "is valid only from")


storage = {"inmemory": {}, "delete": {"enabled": True}}
Path("registry.yml").write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": REGISTRY}}))
start("docker-registry serve registry.yml", 5000)
start_server()
certificate("root", None, CA, "P-521")
certificate("issuing", "root", [CA[0] + ",pathlen:0", CA[1]], "rsa:2048")
trust_root()
each_key_and_envelope_is_accepted()
other_signers_are_refused()
unfit_chains_are_refused()
moved_and_altered_signatures_are_refused()
expired_signatures_and_certificates_are_refused()
