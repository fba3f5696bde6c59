"""Compares sizegate's verdict on client certificates with `openssl verify -purpose sslclient`.

Arguments: the program, and a folder with server.crt, server.key and ca.crt. Prints the number of each verdict, and
the cases that differ against the intention. certs/chain.rs lists the intended differences.
"""

import functools
import itertools
import json
import os
import socket
import ssl
import subprocess
import sys
import threading
from pathlib import Path

program, folder = sys.argv[1:]
os.chdir(folder)
numbers = itertools.count(0x1000)
NOW, PAST, FUTURE = (2020, 2090), (2010, 2011), (2080, 2090)
CA, NO_CA = "basicConstraints=CA:TRUE\n", "basicConstraints=CA:FALSE\n"
NAME = "subjectAltName=DNS:a.example\n"
NO_IDS = "subjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n"
TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
KEYS = {
    **{f"p{bits}": f"ec -pkeyopt ec_paramgen_curve:P-{bits}" for bits in [192, 256, 384, 521]},
    **{f"rsa{bits}": f"rsa:{bits}" for bits in [1024, 2048]},
    "ed25519": "ed25519",
}
# The DER tags of a sequence, a bit string, and a certificate's version, which version 1 omits.
SEQUENCE, BITS, VERSION = 0x30, 0x03, 0xA0
result = {"admitted": 0, "refused": 0, "wrong": []}


def openssl(line):
    return subprocess.run(["openssl", *line.split()], capture_output=True, text=True, check=True).stdout


@functools.cache
def request(key):
    """Creates a key. A second key for the name `root` is `root-2`, and `Acme,root` has an organization.

    A name with `@` is also the mail address of its subject. `root-rsa2048` has that kind of key instead of P-256.
    """
    kind = KEYS.get(key.split("-")[-1], KEYS["p256"])
    organization, _, name = key.split("-")[0].rpartition(",")
    subject = f"/O={organization}" * bool(organization) + f"/CN={name}" + f"/emailAddress={name}" * ("@" in name)
    openssl(f"req -new -newkey {kind} -nodes -subj {subject} -keyout {key}.key -out {key}.csr")
    return f"{key}.csr"


def sign(issuer, line, extensions="", index=""):
    Path("index").write_text(index)
    Path("number").write_text(f"{next(numbers):X}\n")
    Path("conf").write_text(
        "[own]\ndatabase=index\nserial=number\ncrlnumber=number\nnew_certs_dir=.\npolicy=names\ndefault_md=sha256\n"
        "[names]\norganizationName=optional\ncommonName=supplied\nemailAddress=optional\n"
        f"[more]\n{extensions}\n"
    )
    return openssl(f"ca -batch -notext -config conf -name own -cert {issuer.file} -keyfile {issuer.key}.key {line}")


def decode(der):
    """Splits DER into pairs of a tag and its content."""
    elements = []
    while der:
        tag, length, start = der[0], der[1], 2
        if length > 0x80:
            start += length - 0x80
            length = int.from_bytes(der[2:start], "big")
        elements.append((tag, der[start : start + length]))
        der = der[start + length :]
    return elements


def encode(*elements):
    der = b""
    for tag, content in elements:
        length = len(content).to_bytes(1 if len(content) < 0x100 else 2, "big")
        if len(content) >= 0x80:
            length = bytes([0x80 + len(length)]) + length
        der += bytes([tag]) + length + content
    return der


class Certificate:
    """A certificate without extensions has version 1."""

    def __init__(self, key, issuer=None, extensions=CA, years=NOW, digest="sha256"):
        self.key, self.file = key, f"{next(numbers)}.crt"
        line = f"-in {request(key)} -md {digest} -startdate {years[0]}0101000000Z -enddate {years[1]}0101000000Z"
        line += " -extensions more" * bool(extensions) + " -selfsign" * (issuer is None)
        self.pem = sign(issuer or self, line, extensions)
        self.serial = Path("number.old").read_text().strip()
        Path(self.file).write_text(self.pem)
        [(_, content)] = decode(ssl.PEM_cert_to_DER_cert(self.pem))
        (_, self.body), self.algorithm, (_, self.signature) = decode(content)
        assert extensions or self.body[0] != VERSION, "this OpenSSL does not create version 1; use one before 3.2"

    def rewrite(self, body, signature):
        self.body, self.signature = body, signature
        content = encode((SEQUENCE, body), self.algorithm, (BITS, signature))
        self.pem = ssl.DER_cert_to_PEM_cert(encode((SEQUENCE, content)))
        Path(self.file).write_text(self.pem)
        return self

    def with_changed_signature(self):
        return self.rewrite(self.body, self.signature[:-1] + bytes([self.signature[-1] ^ 1]))

    def with_changed_name(self):
        return self.rewrite(self.body.replace(b"device", b"master"), self.signature)

    def with_version_1(self, issuer):
        """Keeps the extensions, and gets a valid signature."""
        body = encode(*(it for it in decode(self.body) if it[0] != VERSION))
        Path("body").write_bytes(encode((SEQUENCE, body)))
        openssl(f"dgst -sha256 -sign {issuer.key}.key -out signature body")
        return self.rewrite(body, b"\0" + Path("signature").read_bytes())

    def revokes(self, *certificates, years=NOW, scope=""):
        index = "".join(f"R\t490101000000Z\t100101000000Z\t{it.serial}\tunknown\t/CN=a\n" for it in certificates)
        dates = f"-crl_lastupdate {years[0]}0101000000Z -crl_nextupdate {years[1]}0101000000Z"
        extensions = "authorityKeyIdentifier=keyid,issuer\n"
        extensions += f"issuingDistributionPoint=critical,{scope}" * bool(scope)
        return sign(self, f"-gencrl -crlexts more {dates}", extensions, index)


def sizegate_refusal(key, flags, tls):
    """The reason in the log, or None if sizegate admits the client."""
    context = ssl.create_default_context(cafile="ca.crt")
    context.minimum_version = context.maximum_version = tls
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain("sent", f"{key}.key")
    with socket.create_server(("127.0.0.1", 0)) as broker:
        flags += f" --listen tls://127.0.0.1:0 --admin 127.0.0.1:0 --upstream 127.0.0.1:{broker.getsockname()[1]}"
        flags += " --log-format json --log-level debug --tls-cert server.crt --tls-key server.key --tls-client-ca bundle"
        with subprocess.Popen([program, *flags.split()], stderr=subprocess.PIPE) as sizegate:
            # A missing log line fails the test instead of blocking it.
            watchdog = threading.Timer(60, sizegate.kill)
            watchdog.start()
            try:
                return handshake(context, map(json.loads, sizegate.stderr))
            finally:
                watchdog.cancel()
                sizegate.kill()


def handshake(context, log):
    address = next(it for it in log if it["message"] == "listening")["listen"]
    verdicts = (it for it in log if it["message"] in ["TLS established", "client rejected"])
    connection = socket.create_connection(address.split(":"), 30)
    verdict = None
    try:
        with context.wrap_socket(connection, server_hostname="localhost") as client:
            verdict = next(verdicts)
            if verdict["message"] == "TLS established":
                return None
            # In TLS 1.3, the alert arrives after the client has finished its handshake.
            client.recv(1)
    except ssl.SSLError as error:
        if "ALERT" not in error.reason:
            raise
        return (verdict or next(verdicts))["error"]
    raise AssertionError(f"a rejected client got no alert: {verdict}")


def compare(case, bundle, sent, lists=(), only=None, tls=TLS12):
    """`only` is the one program that is meant to admit the client. Returns the reason if sizegate refuses it."""
    Path("bundle").write_text("".join(it.pem for it in bundle))
    Path("sent").write_text("".join(it.pem for it in sent))
    Path("lists").write_text("".join(lists))
    line = "openssl verify -purpose sslclient -trusted bundle -untrusted sent"
    line += " -crl_check_all -CRLfile lists" * bool(lists)
    theirs = subprocess.run([*line.split(), "sent"], capture_output=True, check=False).returncode == 0
    refusal = sizegate_refusal(sent[0].key, "--tls-client-crl lists" * bool(lists), tls)
    ours = refusal is None
    result["admitted" if ours else "refused"] += 1
    if {(True, False): "sizegate", (False, True): "openssl"}.get((ours, theirs)) != only:
        result["wrong"].append(f"{case}: sizegate {ours}, openssl {theirs}")
    return refusal


def admitted(case, *files, only=None):
    """Compares in both versions of TLS. The stated verdict exposes a faulty case, which both programs would refuse."""
    for tls in TLS12, TLS13:
        name = f"version 1, {case}, {tls.name}"
        if refusal := compare(name, *files, only=only, tls=tls):
            result["wrong"].append(f"{name}: {refusal}")


def refused(case, *files, reason="", only=None):
    """Compares in both versions of TLS, and expects `reason` in the log."""
    for tls in TLS12, TLS13:
        name = f"version 1, {case}, {tls.name}"
        refusal = compare(name, *files, only=only, tls=tls)
        if refusal is None or reason not in refusal:
            result["wrong"].append(f"{name}: expected a refusal with {reason!r}, got {refusal!r}")


def version_1(issuer, key="device", **options):
    return Certificate(key, issuer, "", **options)


root = Certificate("root")
middle = Certificate("middle", root)
low = Certificate("low", middle)
near, device, far = (Certificate("device", it, NAME) for it in (root, middle, low))
USAGES = [
    *(f"keyUsage={it}" for it in ["digitalSignature", "keyCertSign", "keyEncipherment", "keyAgreement"]),
    *(f"extendedKeyUsage={it}" for it in ["clientAuth", "serverAuth", "anyExtendedKeyUsage"]),
    *(f"nsCertType={it}" for it in ["client", "server"]),
    "1.2.3.4=critical,ASN1:NULL",
]
CAS = [
    *("", CA, NO_CA, NAME, CA + NO_IDS, "keyUsage=keyCertSign", "nsCertType=sslCA"),
    *(f"basicConstraints=CA:TRUE,pathlen:{it}" for it in range(2)),
    *(f"{CA}nameConstraints={it}" for it in ["permitted;DNS:example", "permitted;DNS:test", "excluded;DNS:example"]),
    *(CA + it for it in USAGES),
]

# Each kind of certificate in each place of a chain, in the file and sent by the client.
for kind in [*((it, NOW) for it in CAS), (CA, PAST), (CA, FUTURE)]:
    top, between = Certificate("root", None, *kind), Certificate("middle", root, *kind)
    compare(f"root {kind}", [top], [near])
    compare(f"root {kind} above an entry", [middle, top], [device])
    compare(f"root {kind} above two", [top, middle], [far, low, middle, root])
    compare(f"entry {kind}", [root, between, low], [far])
    compare(f"sent {kind}", [root], [device, between])
for kind in [*((it, NOW) for it in [NAME, NO_CA, *USAGES]), (NAME, PAST), (NAME, FUTURE)]:
    compare(f"device {kind}", [root], [Certificate("device", root, *kind)])
    listed = Certificate("device", None, *kind)
    compare(f"listed {kind}", [root, listed], [listed])
hosts = [Certificate(it, low, NO_CA) for it in ["a.example", "b.A.example", "ba.example", "device"]]
hosts.append(Certificate("a.test", low, NAME))
for rule, entries in ("permitted;DNS:a.example", 2), ("excluded;DNS:.a.example", 1):
    narrow = Certificate("middle", root, f"{CA}nameConstraints={rule}")
    for host in hosts:
        compare(f"CN={host.key} under {rule}", [root, narrow][:entries], [host, low, narrow])
# Constraints on the names that webpki does not compare: at a root, and at an entry above the device's issuer.
acme = Certificate("Acme,middle", root)
UTF8_MAILBOX = "subjectAltName=otherName:1.3.6.1.5.5.7.8.9;UTF8:"
OTHER_NAMES = {
    "dirName:name\n[name]\nO=acme": [("Acme,device", NAME), ("Acme2,device", NAME), ("device", NAME)],
    "dirName:name\n[name]\nO=Acme": [("Acme,device", "subjectAltName=dirName:name\n[name]\nO=Other")],
    "URI:a.example": [("device", f"subjectAltName=URI:{it}") for it in ["s://A.example:1/d", "s://b.a.example", "u:a"]],
    "URI:.example": [("device", f"subjectAltName=URI:s://{it}/d") for it in ["a.example", "example", "aexample"]],
    "email:a.example": [("device", f"subjectAltName=email:d@{it}") for it in ["a.example", "b.a.example"]],
    "email:d@a.example": [("device", f"subjectAltName=email:{it}@a.example") for it in "de"],
    "email:.example": [(f"d@a.{it}", NAME) for it in ["example", "test"]],
    "email:b.example": [("device", f"{UTF8_MAILBOX}d@{it}.example") for it in "ab"],
    "URI:.example,permitted;DNS:test": [("device", f"{NAME[:-1]},URI:s://a.example"), ("device", NO_CA)],
}
for (rule, devices), way in itertools.product(OTHER_NAMES.items(), ["permitted", "excluded"]):
    narrow = Certificate("root", None, f"{CA}nameConstraints=critical,{way};{rule}")
    for key, names in devices:
        compare(f"{key} {names} under {way} {rule}", [narrow], [Certificate(key, root, names)])
        if way == "permitted":
            compare(f"{key} {names} under an entry, {rule}", [narrow, acme], [Certificate(key, acme, names)])
narrow = Certificate("root", None, CA + "nameConstraints=permitted;dirName:name\n[name]\nO=Acme")
for ca in acme, middle:
    compare(f"the directory name of a sent {ca.key}", [narrow], [Certificate("Acme,device", ca, NAME), ca])
    compare(f"the directory name of the entry {ca.key}", [narrow, ca], [Certificate("Acme,device", ca, NAME)])
compare("listed, but not self-signed", [device], [device])
compare("a root of the client's own", [Certificate("other")], [device, middle, root])
compare("two CAs that sign each other", [middle, Certificate("root", middle)], [device])
compare("the same with a root", [middle, root, Certificate("root", middle)], [device])

# Each certificate of a chain is revoked once.
for count, revoked in itertools.product(range(1, 4), [near, middle, low, far]):
    lists = [it.revokes(revoked) for it in (root, middle, low)]
    for sent in [far, low, middle], [far, low, middle][: 4 - count]:
        compare(f"{revoked.key} revoked, {count} entries, {len(sent)} sent", [root, middle, low][:count], sent, lists)
listed = Certificate("device", None, NAME)
compare("a listed device on its own list", [listed], [listed], [listed.revokes(listed)])
compare("no list of the issuer", [root, middle], [device], [root.revokes()])
compare("a list without cRLSign", [Certificate("root", None, CA + "keyUsage=keyCertSign")], [near], [root.revokes()])
for lists in itertools.permutations([root.revokes(), root.revokes(near, years=(2021, 2090))]):
    compare("the newest list", [root], [near], lists)

# Renewed CAs.
for bundle in itertools.permutations([root, Certificate("root", years=PAST), middle]):
    compare("renewed with the same key", bundle, [device])
new_root, new_middle = Certificate("root-2"), Certificate("middle-2", root)
new_near, new_device = (Certificate("device", it, NAME) for it in (new_root, new_middle))
for revoked in [], [near, device], [new_near, new_device], [middle]:
    lists = [it.revokes(*revoked) for it in (root, new_root, middle, new_middle)]
    for sent in [near], [new_near], [device, middle], [new_device, new_middle]:
        compare(f"renewed with a new key, {len(revoked)} revoked", [root, new_root], sent, lists)
compare("only the other key has a list", [root, new_root], [near], [new_root.revokes()])
link = Certificate("root-2", root, CA + "authorityKeyIdentifier=keyid")
compare("a new key under the old one", [root, link], [new_near])
compare("the same, revoked", [root, link], [new_near], [root.revokes(link), link.revokes()])
weak = Certificate("middle", root, digest="sha1")
compare("an entry with SHA-1", [root, weak], [device])
compare("the same, revoked", [root, weak], [device], [root.revokes(weak), weak.revokes()])
policy = Certificate("middle", root, CA + "certificatePolicies=critical,1.2.3")
compare("an entry with a critical policy", [root, policy], [device])

# The intended differences.
compare("only an intermediate", [middle], [device], only="sizegate")
compare("the same beside a namesake of its root", [middle, new_root], [device], only="sizegate")
compare("any valid path", [root, Certificate("middle", root, years=PAST)], [device, middle], only="sizegate")
compare("another key identifier", [Certificate("root", None, CA + "subjectKeyIdentifier=01")], [near], only="sizegate")
for years in PAST, FUTURE:
    compare("a list outside its dates", [root], [near], [root.revokes(years=years)], only="sizegate")
compare("no list for an intermediate", [root, middle], [device], [middle.revokes()], only="sizegate")
compare("a root on its own list", [root], [near], [root.revokes(root)], only="sizegate")
compare("no list for a listed device", [root, listed], [listed], [root.revokes()], only="sizegate")
narrow = Certificate("root", None, CA + "nameConstraints=permitted;DNS:example")
named = Certificate("middle", root, CA + "subjectAltName=DNS:a.test")
compare("the name of an entry", [narrow, named], [device], only="sizegate")
narrow = Certificate("middle", root, CA + "nameConstraints=permitted;dirName:name\n[name]\nCN=device")
compare("constraints on other names in a CA that is only sent", [root], [device, narrow], only="openssl")
compare("the same CA in the file too", [root, narrow], [device, narrow])
compare("a CA as a device", [root], [middle], only="openssl")
compare("SHA-1", [root], [device, weak], only="openssl")
compare("a critical policy", [root], [device, policy], only="openssl")

# Devices with version 1 have a verifier of their own. First the keys, signatures and dates.
old, old_below = version_1(root), version_1(middle)
rsa_root = Certificate("root-rsa2048")
for kind in "rsa2048", "p256", "p384", "p521", "ed25519":
    ca = Certificate(f"root-{kind}")
    admitted(f"a device with {kind}", [rsa_root], [version_1(rsa_root, f"device-{kind}")])
    admitted(f"a CA with {kind}", [ca], [version_1(ca)])
for ca in root, rsa_root:
    admitted(f"SHA-384 by {ca.key}", [ca], [version_1(ca, digest="sha384")])
    refused(f"SHA-1 by {ca.key}", [ca], [version_1(ca, digest="sha1")], reason="SHA-1", only="openssl")
    refused(f"a changed signature of {ca.key}", [ca], [version_1(ca).with_changed_signature()], reason="signature")
    refused(f"a changed name under {ca.key}", [ca], [version_1(ca).with_changed_name()], reason="signature")
refused("a short key", [root], [version_1(root, "device-rsa1024")], reason="2048", only="openssl")
for kind, reason in ("rsa1024", "2048"), ("p192", "signature"):
    ca = Certificate(f"root-{kind}")
    refused(f"a CA with {kind}", [ca], [version_1(ca)], reason=reason, only="openssl")
    refused(f"a namesake of a CA with {kind}", [ca], [old])
refused("expired", [root], [version_1(root, years=PAST)], reason="expired")
refused("not yet valid", [root], [version_1(root, years=FUTURE)], reason="not valid yet")
admitted("signed again, as in the next case", [root], [version_1(root).with_version_1(root)])
malformed = Certificate("device", root, NAME).with_version_1(root)
refused("with extensions", [root], [malformed], reason="malformed", only="openssl")

# Version 1 from a signer that is not trusted.
refused("an unknown CA", [Certificate("other")], [old, root], reason="issuer")
for ca, namesake in (root, new_root), (rsa_root, Certificate("root-2-rsa2048")), (root, rsa_root):
    for digest in "sha256", "sha1":
        foreign = version_1(namesake, digest=digest)
        refused(f"{digest} by {namesake.key} instead of {ca.key}", [ca], [foreign, namesake], reason="signature")
for kind in "", NAME, NO_CA:
    signer = Certificate("signer", root, kind)
    for extensions in "", NAME:
        signed = Certificate("device", signer, extensions)
        refused(f"a sent device {kind!r} signs {extensions!r}", [root], [signed, signer])
        refused(f"a device {kind!r} in the file signs {extensions!r}", [root, signer], [signed])
signer = Certificate("signer", None, NO_CA)
refused("signed by a listed device", [root, signer], [version_1(signer)])
refused("before the certificate of another device", [root], [version_1(None, "device-2"), old])

# Version 1 in the file.
listed, expired = version_1(None), version_1(None, years=PAST)
admitted("listed", [root, listed], [listed])
refused("not listed", [root], [listed])
refused("a namesake of a listed device", [root, listed], [version_1(None, "device-2")])
refused("listed and expired", [root, expired], [expired], reason="expired")
refused("listed, but not self-signed", [old], [old])
refused("listed, and on its own list", [listed], [listed], [listed.revokes(listed)], reason="revoked")

# The CAs above version 1.
admitted("sent with its root", [root], [old, root])
admitted("an intermediate in the file", [root, middle], [old_below])
admitted("an intermediate in the file and sent", [root, middle], [old_below, middle])
admitted("only an intermediate", [middle], [old_below], only="sizegate")
refused("an intermediate that is only sent", [root], [old_below, middle], reason="intermediate", only="openssl")
for bundle in itertools.permutations([root, Certificate("root", years=PAST)]):
    admitted("a CA renewed with the same key", bundle, [old])
# Version 1 has no key identifiers, so OpenSSL tries only the first CA with the right name.
admitted("the first of two keys of a CA", [root, new_root], [old])
admitted("the second of two keys of a CA", [new_root, root], [old], only="sizegate")
for kind in [*((it, NOW) for it in CAS if "nameConstraints" not in it), (CA, PAST), (CA, FUTURE)]:
    top, between = Certificate("root", None, *kind), Certificate("middle", root, *kind)
    compare(f"version 1, root {kind}", [top], [old])
    compare(f"version 1, root {kind} above an entry", [top, middle], [old_below])
    compare(f"version 1, entry {kind}", [root, between], [old_below])
for rule, only in ("permitted;DNS:example", "openssl"), ("excluded;dirName:name\n[name]\nCN=device", None):
    extensions = f"{CA}nameConstraints={rule}"
    top, between = Certificate("root", None, extensions), Certificate("middle", root, extensions)
    refused(f"a root with {rule}", [top], [old], reason="constraints", only=only)
    refused(f"a root with {rule} above an entry", [top, middle], [old_below], reason="constraints", only=only)
    refused(f"an entry with {rule}", [root, between], [old_below], reason="constraints", only=only)

# Version 1 and revocation lists.
admitted("another device is revoked", [root], [old], [root.revokes(near)])
refused("revoked", [root], [old], [root.revokes(old)], reason="revoked")
refused("revoked by an expired list", [root], [old], [root.revokes(old, years=PAST)], reason="revoked")
for lists in itertools.permutations([root.revokes(), root.revokes(old, years=(2021, 2090))]):
    refused("revoked by the newest list", [root], [old], lists, reason="revoked")
admitted("a list for each CA", [root, middle], [old_below], [root.revokes(), middle.revokes()])
refused("a revoked CA", [root, middle], [old_below], [root.revokes(middle), middle.revokes()], reason="revoked")
refused("no list of the issuer", [root, middle], [old_below], [root.revokes()], reason="revocation list")
refused("only a namesake has a list", [root, new_root], [old], [new_root.revokes()], reason="revocation list")
ca = Certificate("root", None, CA + "keyUsage=keyCertSign")
refused("a list without cRLSign", [ca], [old], [root.revokes()], reason="cRLSign")
POINT = "fullname:URI:http://a.example/list"
for scope in POINT, f"{POINT},onlyCA:TRUE":
    partial = root.revokes(scope=scope)
    refused(f"only a list for {scope}", [root], [old], [partial], reason="revocation list")
    admitted(f"a complete list beside one for {scope}", [root], [old], [root.revokes(), partial])
    refused(f"revoked beside a list for {scope}", [root], [old], [root.revokes(old), partial], reason="revoked")
print(json.dumps(result))
