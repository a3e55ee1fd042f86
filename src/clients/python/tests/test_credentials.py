"""Tests which CAs are trusted or rejected. test/conformance has the forms that all clients accept."""

import re
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest
from mock_nodes import MockNode

from holdfast import Holdfast, HoldfastError

pytestmark = pytest.mark.pure

NOT_X509 = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


@pytest.mark.parametrize("text", [NOT_X509, NOT_X509[:32], NOT_X509.replace("CERTIFICATE", "PRIVATE KEY")])
def test_unreadable_ca(text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "ca.crt"
    file.write_text(text)

    with pytest.raises(HoldfastError, match=r"the `ca` argument contains .*certificate"):
        Holdfast(ca=text)
    with pytest.raises(HoldfastError, match=re.escape(f"{file}, which contains")):
        Holdfast(ca=file)
    monkeypatch.setenv("HOLDFAST_CA", text)
    with pytest.raises(HoldfastError, match=r"HOLDFAST_CA contains .*certificate") as raised:
        Holdfast()
    assert "AAAA" not in str(raised.value)


@pytest.mark.skipif(shutil.which("openssl") is None, reason="needs openssl")
def test_trusts_an_intermediate_ca_without_its_root(tmp_path: Path) -> None:
    def issue(name: str, issuer: str, *extensions: str) -> None:
        command = "openssl req -x509 -config /dev/null -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
        command += f" -subj /CN={name} -keyout {name}.key -out {name}.crt"
        command += f" -CA {issuer}.crt -CAkey {issuer}.key" if issuer else ""
        command += "".join(f" -addext {each}" for each in extensions)
        subprocess.run(command.split(), cwd=tmp_path, check=True, capture_output=True)

    for name, issuer in (("root", ""), ("issuing", "root"), ("sibling", "root")):
        issue(name, issuer, "basicConstraints=critical,CA:true", "keyUsage=keyCertSign")
    issue("node", "issuing", "subjectAltName=IP:127.0.0.1")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "node.crt", tmp_path / "node.key")

    with MockNode(tls) as node:
        with Holdfast(node.url, ca=tmp_path / "issuing.crt") as client, client.lock("a") as hold:
            assert hold.fence == 1
        with pytest.raises(HoldfastError, match="certificate"):
            Holdfast(node.url, ca=tmp_path / "sibling.crt").lock("a").acquire()
        node.shutdown()
