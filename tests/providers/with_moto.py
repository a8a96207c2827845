"""Both kinds of ExternalSecrets read AWS Secrets Manager from moto, which checks signatures and policies; a namespace's user stays within it."""

import json
from typing import Any

import boto3
from harness import (
    apply,
    attempt,
    document,
    has_values,
    ok,
    operator,
    refused,
    start,
    start_server,
    until,
)

URL = "http://127.0.0.1:5000"
REGION = "eu-central-1"
ENDPOINT = {"skep.io/aws-endpoint": URL}


def client(service: str, key_id: str = "setup", key: str = "setup") -> Any:
    return boto3.client(service, endpoint_url=URL, region_name=REGION, aws_access_key_id=key_id, aws_secret_access_key=key)


def policy(action: str, **fields: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, **(fields or {"Resource": "*"})}]})


def add_user(name: str, action: str) -> Any:
    """Stores the user's access key in the Secret shop/NAME, and returns the user's client."""
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName=name, PolicyDocument=policy(action))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    ok(f"skep create secret generic {name} -n shop --from-literal id={key['AccessKeyId']} --from-literal key={key['SecretAccessKey']}")
    return client("secretsmanager", key["AccessKeyId"], key["SecretAccessKey"])


def keys(name: str, key: str = "key", **fields: str) -> dict[str, object]:
    return {"accessKeyIDSecretRef": {"name": name, "key": "id", **fields}, "secretAccessKeySecretRef": {"name": name, "key": key, **fields}}


def provider(references: object, **fields: str) -> dict[str, object]:
    return {"provider": {"aws": {"service": "SecretsManager", "region": REGION, "auth": {"secretRef": references}, **fields}}}


def store(name: str, references: object, **fields: str) -> str:
    return operator("SecretStore", name, provider(references, **fields), annotations=ENDPOINT)


def reader(name: str, kind: str = "SecretStore", **spec: object) -> str:
    data = [{"secretKey": "user", "remoteRef": {"key": "shop/db", "property": "user"}}]
    return operator("ExternalSecret", name, {"secretStoreRef": {"name": name, "kind": kind}, "data": data, **spec})


def reports(name: str, text: str) -> None:
    until(f"skep get es {name} -n shop -o wide", text)


def a_source_follows_the_value() -> None:
    source = {"namespaces": ["*"], "prefix": "{namespace}", "aws": {"region": REGION, "endpoint": URL, **keys("owner", namespace="shop")}}
    apply(document("skep.io/v1", "SecretSource", "aws", source))
    apply(document("skep.io/v1", "ExternalSecret", "own", {"source": "aws", "refreshInterval": "2s", "data": [{"path": "db"}]}))
    has_values("own", user=b"app", password=b"first")
    manager.put_secret_value(SecretId="shop/db", SecretString='{"user": "app", "password": "second"}')
    until("skep get secret own -n shop -o jsonpath={.data.password} | base64 -d", "second")


def a_store_has_versions_binary_values_and_templates() -> None:
    data = [
        {"secretKey": "previous", "remoteRef": {"key": "db", "property": "password", "version": "AWSPREVIOUS"}},
        {"secretKey": "pinned", "remoteRef": {"key": "db", "property": "password", "version": f"uuid/{first['VersionId']}"}},
        {"secretKey": "license", "remoteRef": {"key": "license"}},
    ]
    target = {"name": "login", "template": {"mergePolicy": "Merge", "data": {"url": "{{ .user }}:{{ .password }}"}}}
    apply(reader("db", data=data, dataFrom=[{"extract": {"key": "db"}}], target=target), store("db", keys("owner"), prefix="shop/"))
    ok("skep wait -n shop --for condition=Ready es/db secretstore/db --timeout 60s")
    has_values("login", user=b"app", password=b"second", previous=b"first", pinned=b"first", license=b"\xff\x00", url=b"app:second")
    assert ok("skep get externalsecrets -n shop -o name") == "externalsecret.skep.io/own\n"


def refusals_are_named_and_a_role_is_assumed() -> None:
    apply(store("role", keys("owner", key="id")), reader("role"))
    reports("role", "check the secret access key")
    apply(store("role", keys("owner"), prefix="absent/"))
    reports("role", "ResourceNotFound")
    apply(store("role", keys("guest")))
    reports("role", "AccessDenied")
    assert "ExternalSecret shop/role: cannot fill" in attempt("skep status").stdout
    apply(store("role", keys("guest"), role=role["Arn"], externalID="shop"))
    has_values("role", user=b"app")
    assert "never uses the credentials" in attempt("skep apply -n shop -f -", store("machine", None)).stderr


def a_user_stays_within_the_namespace() -> None:
    ok("skep create rolebinding editor -n shop --clusterrole edit --user editor")
    ok("skep create role narrow -n shop --verb '*' --resource secretstores.external-secrets.io,externalsecrets.external-secrets.io")
    ok("skep create rolebinding narrow -n shop --role narrow --user narrow")
    create = "skep create -n shop -f - --as"
    refused(f"{create} editor", "skep.io/allow-sources", store("mine", keys("owner")))
    ok(f"skep annotate namespace shop skep.io/allow-sources={URL}")
    refused(f"{create} editor", "cannot get secrets default/owner", store("mine", keys("owner", namespace="default")))
    refused(f"{create} narrow", "cannot get secrets shop/owner", store("mine", keys("owner")))
    refused(f"{create} narrow", "cannot update secrets shop/owner", reader("owner", target={"creationPolicy": "Merge"}))
    ok(f"{create} editor", store("mine", keys("owner")) + "\n---\n" + reader("mine"))
    has_values("mine", user=b"app")
    refused("skep annotate secretstore mine -n shop --as editor --overwrite skep.io/aws-endpoint=http://localhost:5000", "allow-sources")

    spec = {**provider(keys("owner", namespace="shop")), "conditions": [{"namespaceSelector": {"matchLabels": {"aws": "on"}}}]}
    shared = operator("ClusterSecretStore", "shared", spec, annotations=ENDPOINT)
    refused(f"{create} editor", "forbidden", shared)
    apply(shared, reader("shared", "ClusterSecretStore"))
    reports("shared", "do not include this namespace")
    ok("skep label namespace shop aws=on")
    has_values("shared", user=b"app")


start("moto_server -H 127.0.0.1 -p 5000", 5000)
start_server()
iam = client("iam")
manager = add_user("owner", "secretsmanager:*")
add_user("guest", "sts:AssumeRole")
role = iam.create_role(RoleName="reader", AssumeRolePolicyDocument=policy("sts:AssumeRole", Principal={"AWS": "*"}))["Role"]
iam.put_role_policy(RoleName="reader", PolicyName="read", PolicyDocument=policy("secretsmanager:GetSecretValue"))
# From here on, moto authenticates every request.
ok(f"curl --fail --header 'Content-Type: text/plain' --data 0 {URL}/moto-api/reset-auth")
first = manager.create_secret(Name="shop/db", SecretString='{"user": "app", "password": "first"}')
manager.create_secret(Name="shop/license", SecretBinary=b"\xff\x00")
a_source_follows_the_value()
a_store_has_versions_binary_values_and_templates()
refusals_are_named_and_a_role_is_assumed()
a_user_stays_within_the_namespace()
