"""Reads Kubernetes manifests: manifests.py FILE...

Prints a line of JSON for each file: all violations of the Kubernetes schemas, including unknown fields, and
the arguments of the container sizegate.
"""

import json
import sys

import kubernetes_validate
import yaml

# The first version with native sidecars by default, and the latest version.
VERSIONS = ["1.29", "1.37"]
# The schemas do not cover cert-manager and the Prometheus operator.
OTHERS = ("cert-manager.io/", "monitoring.coreos.com/")


def problems(document):
    if document["apiVersion"].startswith(OTHERS):
        return
    for version in VERSIONS:
        try:
            kubernetes_validate.validate(document, version, strict=True)
        except (kubernetes_validate.ValidationError, kubernetes_validate.SchemaNotFoundError) as it:
            yield f"{version}: {it.message}"


def containers(document):
    pod = document.get("spec", {}).get("template", {}).get("spec", {})
    return pod.get("initContainers", []) + pod.get("containers", [])


for file in sys.argv[1:]:
    with open(file) as text:
        documents = list(yaml.safe_load_all(text))
    found = [problem for document in documents for problem in problems(document)]
    every = [container for document in documents for container in containers(document)]
    arguments = [container["args"] for container in every if container["name"] == "sizegate"]
    limits = [document["data"]["limits"] for document in documents if "limits" in document.get("data", {})]
    answer = {"file": file, "problems": found, "arguments": sum(arguments, []), "limits": "".join(limits)}
    print(json.dumps(answer))
