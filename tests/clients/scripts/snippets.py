"""Reads the Kubernetes files of proxy/deploy, and combines a snippet with its additions as their comments say."""

from dataclasses import dataclass
from pathlib import Path

import kubernetes_validate
import yaml

DEPLOY = Path(__file__).parents[3] / "proxy/deploy"


def find(node, *keys):
    """The values of these keys at any depth. A list contributes its entries."""
    if isinstance(node, list):
        return [value for child in node for value in find(child, *keys)]
    found = []
    if isinstance(node, dict):
        for key, child in node.items():
            if key in keys:
                found += child if isinstance(child, list) else [child]
            else:
                found += find(child, *keys)
    return found


@dataclass
class Recipe:
    documents: list
    sidecar: dict
    broker: dict
    volumes: list

    def text(self, *keys):
        """The lines of these settings in all files, without those that an addition removes."""
        lines = [line for text in find(self.documents, *keys) for line in text.splitlines()]
        return "".join(f"{line}\n" for line in lines if line not in find(self.documents, "remove"))


def read(files):
    """The recipe of a snippet or a manifest, followed by its additions."""
    documents = [document for file in files for document in yaml.safe_load_all((DEPLOY / file).read_text())]
    containers = {it["name"]: it for it in find(documents, "initContainers", "containers")}
    sidecar = containers["sizegate"]
    for addition in find(documents, "sizegate"):
        for key, entries in addition.items():
            sidecar[key] += entries
    sidecar["args"] = [it for it in sidecar["args"] if it not in find(documents, "remove")]
    if command := find(documents, "startupCommand"):
        sidecar["startupProbe"]["exec"]["command"] = command
    broker = containers.get("rabbitmq", {"name": "broker"})
    volumes = find(documents, "volumes", "extraVolumes")

    spec = {"initContainers": [sidecar], "containers": [broker], "volumes": volumes}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "broker"}, "spec": spec}
    kubernetes_validate.validate(pod, "1.29", strict=True)
    return Recipe(documents, sidecar, broker, volumes)
