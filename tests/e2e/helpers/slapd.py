"""OpenLDAP's server on loopback, from Debian's package, which `./dev soak apps` unpacks below build/slapd."""

import contextlib
import os
import socket
import subprocess

from helpers.proxies import reserved_port
from helpers.server import ROOT
from helpers.wire import eventually

FILES = ROOT / "build/slapd"
SUFFIX = "dc=example,dc=org"
PEOPLE, GROUPS = f"ou=people,{SUFFIX}", f"ou=groups,{SUFFIX}"
LOOKUP_DN, LOOKUP_PASSWORD = f"cn=lookup,{SUFFIX}", "lookup-secret-1"


def person(uid, password, parent=PEOPLE, name=None, more=""):
    name = name or uid
    escaped = name.replace(",", "\\,")
    attributes = f"uid: {uid}\ncn: {name}\nsn: x\nuserPassword: {password}\n{more}"
    return f"dn: cn={escaped},{parent}\nobjectClass: inetOrgPerson\n{attributes}"


def group(name, *members):
    lines = "".join(f"member: {dn}\n" for dn in members)
    return f"dn: cn={name},{GROUPS}\nobjectClass: groupOfNames\ncn: {name}\n{lines}"


def unit(dn):
    return f"dn: {dn}\nobjectClass: organizationalUnit\nou: {dn.split(',')[0].removeprefix('ou=')}\n"


class Slapd:
    """Only the lookup account can search. A bind with a DN and no password succeeds, as in Active Directory."""

    def __init__(self, folder, certificate, key):
        self.folder = folder
        self.process = None
        self.ports = contextlib.ExitStack()
        self.port, self.tls_port = (self.ports.enter_context(reserved_port()) for _ in range(2))
        self.environment = os.environ | {"LD_LIBRARY_PATH": str(next(FILES.glob("usr/lib/*/libslapi*")).parent)}
        schemas = "".join(
            f"include {FILES}/etc/ldap/schema/{one}.schema\n" for one in ("core", "cosine", "inetorgperson")
        )
        (folder / "slapd.conf").write_text(
            f"{schemas}allow bind_anon_dn\nTLSCertificateFile {certificate}\nTLSCertificateKeyFile {key}\n"
            f"modulepath {FILES}/usr/lib/ldap\nmoduleload back_mdb\n"
            f"database mdb\nsuffix {SUFFIX}\ndirectory {folder}\n"
            f'access to attrs=userPassword by * auth\naccess to * by dn.exact="{LOOKUP_DN}" read by * auth\n'
        )

    def _command(self, *arguments):
        return [FILES / "usr/sbin/slapd", *arguments, "-f", self.folder / "slapd.conf"]

    def serve(self, *entries):
        """Start, or start again, with these entries."""
        self.stop()
        (self.folder / "data.mdb").unlink(missing_ok=True)
        top = f"dn: {SUFFIX}\nobjectClass: domain\ndc: example\n"
        text = "\n".join([top, unit(PEOPLE), unit(GROUPS), person("lookup", LOOKUP_PASSWORD, SUFFIX), *entries])
        subprocess.run(self._command("-T", "add"), input=text, text=True, env=self.environment, check=True, timeout=60)
        urls = f"ldap://127.0.0.1:{self.port} ldaps://127.0.0.2:{self.tls_port} ldaps://127.0.0.1:{self.tls_port}"
        with open(self.folder / "slapd.log", "ab") as log:
            self.process = subprocess.Popen(self._command("-d", "stats", "-h", urls), stderr=log, env=self.environment)
        assert eventually(self._listens, 60), self.log()
        return self

    def normalize(self, dn):
        """The form in which the server compares a DN."""
        return subprocess.check_output([*self._command("-T", "dn", "-N"), dn], env=self.environment, timeout=60)

    def _listens(self):
        with socket.socket() as plain, socket.socket() as tls:
            return plain.connect_ex(("127.0.0.1", self.port)) == tls.connect_ex(("127.0.0.1", self.tls_port)) == 0

    def log(self):
        return (self.folder / "slapd.log").read_text()

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.process = None

    def close(self):
        self.stop()
        self.ports.close()
