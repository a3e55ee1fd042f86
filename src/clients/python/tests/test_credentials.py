"""Tests how an unreadable CA is reported. test/conformance has the forms that all clients accept."""

import re
from pathlib import Path

import pytest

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
