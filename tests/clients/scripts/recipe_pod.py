"""Runs Kubernetes recipes as processes, and prints what their clients see: recipe_pod.py SIZEGATE PLAN

Start it in network and PID namespaces of its own, and in a folder with the tests' certificates. PLAN is JSON:

    broker    rabbitmq, mosquitto, emqx or artemis
    site      what RabbitMQ was configured with before: plugins, and lines before and after those of the recipe
    clients   the clients to try, as recipe_clients.py names them
    recipes   for each recipe, its files and the flags of `verify`. They share a broker, so its settings must be equal.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import snippets
import yaml
from recipe_clients import POD, outcome

TESTS = Path(__file__).parents[2]
HERE = Path.cwd()
# The files of each secret and ConfigMap that a recipe asks for, and the files that they contain.
SERVER = {"tls.crt": ["server.crt"], "tls.key": ["server.key"], "ca.crt": ["ca.crt"]}
SOURCES = {
    "sizegate": {"limits": ["limits"]},
    "mosquitto-passwords": {"passwords": ["passwords"]},
    "mosquitto-tls": SERVER,
    "rabbitmq-ca": {"ca.crt": ["ca.crt"]},
    "sizegate-issuer": {"tls.crt": ["issuer.crt"], "tls.key": ["issuer.key"]},
    "sizegate-trust": {"ca.crt": ["issuer.crt", "ca.crt"]},
}
# The volumes that the operator and the charts create.
VOLUMES = {
    "rabbitmq-tls": SERVER,
    "ssl-cert": SERVER,
    "certs": {
        "server_certificate.pem": ["server.crt"],
        "server_key.pem": ["server.key"],
        "ca_certificate.pem": ["ca.crt"],
    },
}


def mounted(recipe, container, text):
    """Fills the container's volumes, and returns the text with their real paths."""
    volumes = dict(VOLUMES)
    for volume in recipe.volumes:
        source = volume["secret"]["secretName"] if "secret" in volume else volume["configMap"]["name"]
        volumes[volume["name"]] = SOURCES.get(source, {})
    for mount in container.get("volumeMounts", []):
        folder = HERE / "volumes" / mount["name"] / mount.get("subPath", "")
        folder.mkdir(parents=True, exist_ok=True)
        if "subPath" in mount:
            # In a pod, fsGroup lets each container write to the broker's volume.
            folder.chmod(0o777)
        for name, parts in volumes.get(mount["name"], {}).items():
            (folder / name).write_text("".join(Path(part).read_text() for part in parts))
        text = re.sub(f"(?m)(= ?|_file ){mount['mountPath']}(?=/|$)", rf"\1{folder}", text)
    return text


def rabbitmq(recipe, site):
    """The broker's files, its command, and what it logs once it is ready."""
    lines = mounted(recipe, recipe.broker, recipe.text("additionalConfig", "extraConfiguration", "sizegate.conf"))
    user = "default_user = alice\ndefault_pass = secret"
    files = {
        "rabbitmq.conf": "\n".join([user, site["before"], lines, site["after"], ""]).replace("@", f"{HERE}/"),
        "advanced.config": recipe.text("advancedConfig", "advancedConfiguration") or "[].",
        "enabled_plugins": recipe.text("enabled_plugins") or f"[{site['plugins']}].",
        # One scheduler that never spins saves processor time.
        "rabbitmq-env.conf": 'SERVER_ADDITIONAL_ERL_ARGS="+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"',
    }
    return files, [TESTS / "support/rabbitmq", "4", HERE, "4369", "25672", "rabbitmq-server"], "startup complete"


def mosquitto(recipe, _site):
    subprocess.run(["mosquitto_passwd", "-c", "-b", "passwords", "alice", "secret"], capture_output=True, check=True)
    [broker] = [it for it in snippets.find(recipe.documents, "containers") if it["name"] == "mosquitto"]
    secrets = [it for it in broker["volumeMounts"] if it["name"] == "passwords"]
    return mosquitto_with(mounted(recipe, {"volumeMounts": secrets}, recipe.text("mosquitto.conf")))


def mosquitto_with(lines):
    lines += "persistence false\nlog_dest stderr\n"
    return {"mosquitto.conf": lines}, ["/usr/sbin/mosquitto", "-c", "mosquitto.conf"], " running"


def emqx(recipe, _site):
    """No package has EMQX, so mosquitto opens the listeners that EMQX would open. It cannot read PROXY headers."""
    defaults = {"TCP": 1883, "SSL": 8883, "WS": 8083, "WSS": 8084}
    settings = {f"EMQX_LISTENERS__{kind}__DEFAULT__BIND": f"0.0.0.0:{port}" for kind, port in defaults.items()}
    for more in snippets.find(recipe.documents, "emqxConfig"):
        settings |= more
    # In the chart's pod, the broker and the sidecar have the same user.
    lines = "user root\nallow_anonymous true\n"
    for key, address in settings.items():
        if key.endswith("BIND") and settings.get(key.replace("BIND", "ENABLE")) != "false":
            assert settings.get(key.replace("BIND", "PROXY_PROTOCOL")) == "true", key
            host, port = address.split(":")
            lines += f"listener {port} {host}\n"
    recipe.sidecar["args"].remove("--send-proxy-protocol=v2")
    return mosquitto_with(lines)


def artemis(recipe, _site):
    acceptor = dict(re.findall(r"amqp\.params\.(\w+)=(.*)", recipe.text("brokerProperties")))
    url = f"tcp://{acceptor['host']}:{acceptor['port']}?protocols=AMQP"
    return {}, [TESTS / "clients/java/run", "Artemis", HERE, "", url], ""


def wait_until(is_ready, *processes):
    deadline = time.monotonic() + 150
    while not is_ready():
        assert time.monotonic() < deadline and all(it.poll() is None for it in processes), Path("log").read_text()
        time.sleep(0.05)


def get(port, path):
    """The body of a successful answer, or None."""
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{POD}:{port}{path}").read()
    except OSError:
        return None


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex((POD, int(port))) == 0


def has_started(sidecar, user):
    """Runs the startup probe. The current folder stands for the root of the image."""
    program, *arguments = sidecar["startupProbe"]["exec"]["command"]
    return subprocess.run([f".{program}", *arguments], user=user, capture_output=True, check=False).returncode == 0


def is_scraped(sidecar):
    monitor = yaml.safe_load((snippets.DEPLOY / "podmonitor.yaml").read_text())["spec"]
    [endpoint] = monitor["podMetricsEndpoints"]
    ports = [it["containerPort"] for it in sidecar.get("ports", []) if it["name"] == endpoint["port"]]
    return monitor["selector"] == {} and any(b"sizegate_build_info" in get(it, endpoint["path"]) for it in ports)


def expect_sizes_after_restart(recipe, flags, user):
    """Starts another sidecar on the same volume."""
    sidecar = subprocess.Popen(["./sizegate", *flags.splitlines()], user=user)
    wait_until(lambda: has_started(recipe.sidecar, user), sidecar)
    snapshot = json.loads(subprocess.check_output(["./sizegate", "snapshot"], user=user))
    sidecar.kill()
    sidecar.wait()
    assert snapshot["classes"], snapshot


def play(recipe, broker, clients, allowed):
    # A low default keeps the messages small. The rules stay, because `verify` compares them with the broker's limit.
    limits = "".join(it.get("limits", "") for it in snippets.find(recipe.documents, "data"))
    Path("limits").write_text(re.sub("--max-message-size.*", "", limits) + "\n--max-message-size=1Ki\n")
    if rules := recipe.text("rules.v4"):
        subprocess.run(["iptables-restore"], input=rules, text=True, check=True)
    flags = mounted(recipe, recipe.sidecar, "\n".join(recipe.sidecar["args"])).replace("$(POD_IP)", POD)
    # Without a user of its own, the sidecar shares that of the pod.
    user = recipe.sidecar["securityContext"].get("runAsUser")
    assert not has_started(recipe.sidecar, user), "the startup probe passes without sizegate"
    sidecar = subprocess.Popen(["./sizegate", *flags.splitlines()], user=user)
    wait_until(lambda: has_started(recipe.sidecar, user), broker, sidecar)
    listeners = re.findall(r"--listen=.*:(\d+)", flags)
    upstreams = set(re.findall(r"--upstream=.*:(\d+)", flags))
    wait_until(lambda: get(9090, "/brokerz" if upstreams else "/readyz") is not None, broker, sidecar)
    wait_until(lambda: all(map(is_open, listeners)), broker, sidecar)

    outcomes = {client: outcome(client) for client in clients}
    verify = subprocess.run(["./sizegate", "verify", *allowed], user=user, capture_output=True, text=True, check=False)
    result = {
        "clients": outcomes,
        "verify": "passes" if verify.returncode == 0 else verify.stdout + verify.stderr,
        "is scraped": is_scraped(recipe.sidecar),
        "shares an upstream": 0 < len(upstreams) < len(listeners),
    }
    if state := re.search("--state-dir=(.*)", flags):
        sidecar.terminate()
        wait_until(Path(state[1], "state.json").exists)
    sidecar.kill()
    sidecar.wait()
    if state:
        expect_sizes_after_restart(recipe, flags, user)
    return result


def main(program, plan):
    assert os.getpid() == 1, "this script needs namespaces of its own"
    subprocess.run(["ip", "-batch", "-"], input=f"link set lo up\naddress add {POD} dev lo\n", text=True, check=True)
    # The sidecar's user must be able to reach the program and its files.
    HERE.chmod(0o755)
    shutil.copy(program, "sizegate")

    recipes = [snippets.read(it["files"]) for it in plan["recipes"]]
    configure = {"rabbitmq": rabbitmq, "mosquitto": mosquitto, "emqx": emqx, "artemis": artemis}[plan["broker"]]
    first, *others = (configure(recipe, plan["site"]) for recipe in recipes)
    assert all(other == first for other in others), "these recipes cannot share a broker"
    files, command, ready = first
    for name, text in files.items():
        Path(name).write_text(text)
    with open("log", "w") as log:
        broker = subprocess.Popen(command, stdout=log, stderr=log)
    wait_until(lambda: ready in Path("log").read_text(), broker)
    pairs = zip(recipes, plan["recipes"], strict=True)
    print(json.dumps([play(recipe, broker, plan["clients"], it["verify"]) for recipe, it in pairs]))


main(sys.argv[1], json.loads(sys.argv[2]))
