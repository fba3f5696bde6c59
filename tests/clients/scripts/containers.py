"""Prints each container that proxy/deploy or the page on Kubernetes adds to a pod, as JSON: containers.py"""

import json
import re

import yaml
from snippets import DEPLOY, find

PAGE = DEPLOY.parents[1] / "docs/integrations/kubernetes.md"

texts = [(file, file.read_text()) for file in sorted(DEPLOY.rglob("*.yaml"))]
texts += [(PAGE, block) for block in re.findall(r"```yaml\n(.*?)```", PAGE.read_text(), re.DOTALL)]
found = [
    (f"{file.name}: {container['name']}", container)
    for file, text in texts
    for container in find(list(yaml.safe_load_all(text)), "initContainers", "containers")
    # An entry without an image only changes a container of the operator.
    if "image" in container
]
print(json.dumps(found))
