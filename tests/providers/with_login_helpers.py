"""The helpers of examples/registry-logins renew a login that expires in the middle of a pull, and servers use them for policies.

The AWS command line and docker-credential-gcr are real. The four registries and their token services are one mock.
"""

import base64
import json
import os
import secrets
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from harness import (
    MANIFEST_TYPE,
    apply,
    digest,
    document,
    empty_image,
    ok,
    refused,
    start_server,
)

EXAMPLES = Path(__file__).parents[2] / "examples/registry-logins"
HOSTS = list(json.loads((EXAMPLES / "config.json").read_text())["credHelpers"])
TOKENS = "http://127.0.0.1:80"
MANIFEST, CONFIG = empty_image("logins")

# The user of each password or token that has not expired.
valid: dict[str, str] = {}
expired_at: set[str] = set()


def issue(user: str) -> str:
    token = secrets.token_hex()
    valid[token] = user
    return token


def expire_all() -> None:
    valid.clear()
    Path("robot.json").write_text(json.dumps({"name": "robot$shop+pull", "secret": issue("robot$shop+pull")}))


class Cloud(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if self.headers.get("X-Amz-Target", "").endswith(".GetAuthorizationToken"):
            self.grant(True, authorizationData=[{"authorizationToken": base64.b64encode(f"AWS:{issue('AWS')}".encode()).decode()}])
        elif self.path == "/google":
            self.grant(form["subject_token"] == "site+key", access_token=issue("_dcgcr_"), token_type="Bearer", expires_in=3600)
        elif self.path == "/azure":
            self.grant(form["client_secret"] == "site+key", access_token=issue("principal"))
        elif self.path == "/oauth2/exchange":
            self.grant(valid.get(form["access_token"]) == "principal", refresh_token=issue("refresh"))
        else:
            self.grant(valid.get(form["refresh_token"]) == "refresh", access_token=issue("bearer"))

    def do_GET(self) -> None:
        host = self.headers["Host"]
        if self.path.startswith("/token?"):
            self.grant(self.has_password(), token=issue("bearer"))
        elif not (self.has_password() if host.startswith("ecr") else self.has_token()):
            self.challenge(host)
        elif self.path.endswith(("/manifests/1", f"/manifests/{digest(MANIFEST)}")):
            expire_all()
            self.answer(200, MANIFEST, {"Content-Type": MANIFEST_TYPE})
        elif self.path.endswith(digest(CONFIG)):
            self.answer(200, CONFIG, {})
        else:
            self.answer(404, b"{}", {})

    do_HEAD = do_GET

    def has_password(self) -> bool:
        user, _, password = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode().partition(":")
        return password in valid and user.startswith(valid[password])

    def has_token(self) -> bool:
        return valid.get(self.headers.get("Authorization", "").removeprefix("Bearer ")) == "bearer"

    def challenge(self, host: str) -> None:
        has_expired = "Authorization" in self.headers
        if has_expired:
            expired_at.add(host)
        if not host.startswith("ecr"):
            self.answer(401, b"{}", {"WWW-Authenticate": f'Bearer realm="https://{host}/token",service="{host}"'})
        elif has_expired:
            self.answer(403, b"{}", {})
        else:
            self.answer(401, b"{}", {"WWW-Authenticate": f'Basic realm="https://{host}/"'})

    def grant(self, is_allowed: bool, **fields: object) -> None:
        self.answer(200 if is_allowed else 401, json.dumps(fields if is_allowed else {}).encode(), {"Content-Type": "application/json"})

    def answer(self, status: int, body: bytes, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)


def start_cloud() -> None:
    Path("hosts").write_text(f"127.0.0.1 localhost {' '.join(HOSTS)}\n")
    ok("mount --bind hosts /etc/hosts")
    names = ",".join(f"DNS:{host}" for host in HOSTS)
    extensions = f"-addext subjectAltName={names} -addext basicConstraints=CA:false"
    ok(f"openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=cloud {extensions}")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("tls.crt", "tls.key")
    registries = ThreadingHTTPServer(("127.0.0.1", 443), Cloud)
    registries.socket = tls.wrap_socket(registries.socket, server_side=True)
    for server in [registries, ThreadingHTTPServer(("127.0.0.1", 80), Cloud)]:
        threading.Thread(target=server.serve_forever, daemon=True).start()


def configure_helpers() -> None:
    Path("site.key").write_text("site+key")
    account = {"type": "external_account", "audience": "site", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt"}
    Path("google.json").write_text(json.dumps({**account, "token_url": f"{TOKENS}/google", "credential_source": {"file": "site.key"}}))
    os.environ.update(PATH=f"{EXAMPLES}:{os.environ['PATH']}", DOCKER_CONFIG=str(EXAMPLES), SSL_CERT_FILE="tls.crt", CURL_CA_BUNDLE="tls.crt")
    os.environ.update(AWS_ENDPOINT_URL=TOKENS, AWS_DEFAULT_REGION="eu-central-1", AWS_ACCESS_KEY_ID="site", AWS_SECRET_ACCESS_KEY="key")
    os.environ.update(GOOGLE_APPLICATION_CREDENTIALS="google.json", HARBOR_ROBOT_FILE="robot.json")
    os.environ.update(AZURE_TOKEN_URL=f"{TOKENS}/azure", AZURE_SCOPE="pull", AZURE_CLIENT_ID="site", AZURE_CLIENT_SECRET_FILE="site.key")
    # A default of a helper that is not overridden above ends at the mock too.
    os.environ.update(GCE_METADATA_HOST="127.0.0.1:80", HTTPS_PROXY=TOKENS, NO_PROXY=",".join(["127.0.0.1", *HOSTS]))


start_cloud()
configure_helpers()
expire_all()
start_server()
apply(document("skep.io/v1", "ImagePolicy", "pinned", {"pinDigests": True}))
PULL = "skep bundle create --no-programs --pull -o {0}.bundle --image {0}/shop/web:1"
for registry in HOSTS:
    ok(PULL.format(registry))
    assert registry in expired_at and CONFIG in Path(f"{registry}.bundle").read_bytes()
    assert digest(MANIFEST) in ok(f"skep run trial --dry-run=server -o json --image {registry}/shop/web:1")
Path("site.key").write_text("revoked")
ok("rm ./*.bundle")
refused(PULL.format("acr.example.com"), "the credential helper docker-credential-azure-app")
