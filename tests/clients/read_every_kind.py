"""Lists every served kind through the typed Python client, which refuses objects that lack a required field.

Prints the kinds of which it has read at least one object.
"""

import inspect

from kubernetes import client, config


def main() -> None:
    config.load_kube_config()
    served = {"CoreV1Api"}
    for group in client.ApisApi().get_api_versions().groups:
        name = group.name.removesuffix(".k8s.io").title().replace(".", "")
        served |= {f"{name}{version.version.capitalize()}Api" for version in group.versions}
    for name in sorted(served & set(dir(client))):
        api = getattr(client, name)()
        kinds = {resource.kind.lower() for resource in api.get_api_resources().resources}
        for method, call in inspect.getmembers(api, inspect.ismethod):
            kind = method.removeprefix("list_").removesuffix("_for_all_namespaces").replace("_", "")
            if kind in kinds and call().items:
                print(name, kind)


if __name__ == "__main__":
    main()
