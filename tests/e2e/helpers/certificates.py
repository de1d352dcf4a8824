"""A private certificate authority, made with the openssl command."""

import subprocess


def openssl(*arguments):
    done = subprocess.run(["openssl", *map(str, arguments)], capture_output=True)
    assert done.returncode == 0, done.stderr.decode()


class Authority:
    """A private CA and the certificates it gives."""

    def __init__(self, folder):
        self.folder = folder
        self.certificate = folder / "ca.pem"
        self.key = folder / "ca-key.pem"
        openssl(
            *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"),
            *("-subj", "/CN=Test CA", "-keyout", self.key, "-out", self.certificate),
            *("-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign"),
        )

    def give(self, name, serial, kind="ec", days=1, address="127.0.0.1", name_of_host="localhost", use="server"):
        """(certificate, key) for `address`."""
        certificate, key, request = (self.folder / f"{name}{end}" for end in (".pem", "-key.pem", ".csr"))
        kinds = {"ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["rsa:2048"]}
        extensions = self.folder / "extensions"
        addresses = f"IP:{address}," if address else ""
        extensions.write_text(f"subjectAltName={addresses}DNS:{name_of_host}\nextendedKeyUsage={use}Auth\n")
        openssl(
            *("req", "-newkey", *kinds[kind], "-nodes", "-subj", f"/CN={name_of_host}"),
            *("-keyout", key, "-out", request),
        )
        openssl(
            *("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key, "-days", days),
            *("-set_serial", serial, "-extfile", extensions, "-out", certificate),
        )
        return certificate, key
