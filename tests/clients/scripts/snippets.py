"""Validates the sidecar of a snippet for a chart or an operator, and prints its arguments: snippets.py FILE"""

import json
import sys

import kubernetes_validate
import yaml


def sidecars(node):
    if isinstance(node, dict):
        yield from node.get("initContainers", [])
        for child in node.values():
            yield from sidecars(child)


with open(sys.argv[1]) as text:
    [sidecar] = sidecars(yaml.safe_load(text))
spec = {"initContainers": [sidecar], "containers": [{"name": "broker"}]}
pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "broker"}, "spec": spec}
kubernetes_validate.validate(pod, "1.29", strict=True)
print(json.dumps(sidecar["args"]))
