"""A PEP 517 build backend for this package. `python build_backend.py FOLDER` writes the wheel and the sdist.

It needs only the standard library, so that installs and releases work offline. The same sources give
byte-identical files.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import io
import re
import sys
import tarfile
import time
import zipfile
from pathlib import Path

_ROOT = Path(__file__).resolve().parent
_TIMESTAMP = 499_162_500  # The time that npm gives to packed files.


def _value(file: str, key: str) -> str:
    match = re.search(rf'^{key} = "(.*)"$', (_ROOT / file).read_text("utf-8"), re.MULTILINE)
    if match is None:
        raise ValueError(f"{file} does not set {key}")
    return match[1]


_NAME = _value("pyproject.toml", "name")
_VERSION = _value("holdfast/_version.py", "__version__")
_PYTEST_PLUGIN = _value("pyproject.toml", "holdfast")
_WHEEL = b"Wheel-Version: 1.0\nGenerator: holdfast\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
_STEM = f"{_NAME.replace('-', '_')}-{_VERSION}"


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    return _write_wheel(wheel_directory, _package_files())


def build_editable(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    return _write_wheel(wheel_directory, {"holdfast_client.pth": f"{_ROOT}\n".encode()})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    others = ("LICENSE", "README.md", "build_backend.py", "pyproject.toml")
    files = {
        "PKG-INFO": _metadata(),
        **{name: (_ROOT / name).read_bytes() for name in others},
        **_package_files(),
    }
    path = Path(sdist_directory, f"{_STEM}.tar.gz")
    with gzip.GzipFile(path, "wb", mtime=0) as stream, tarfile.open(fileobj=stream, mode="w") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(f"{_STEM}/{name}")
            entry.size, entry.mtime = len(data), _TIMESTAMP
            archive.addfile(entry, io.BytesIO(data))
    return path.name


def _package_files() -> dict[str, bytes]:
    names = sorted(path.name for path in (_ROOT / "holdfast").iterdir() if path.suffix in (".py", ".typed"))
    return {f"holdfast/{name}": (_ROOT / "holdfast" / name).read_bytes() for name in names}


def _metadata() -> bytes:
    fields = {
        "Metadata-Version": "2.1",
        "Name": _NAME,
        "Version": _VERSION,
        "Summary": _value("pyproject.toml", "description"),
        "License": _value("pyproject.toml", "license"),
        "Requires-Python": _value("pyproject.toml", "requires-python"),
        "Description-Content-Type": "text/markdown",
    }
    header = "".join(f"{name}: {value}\n" for name, value in fields.items())
    return f"{header}\n".encode() + (_ROOT / "README.md").read_bytes()


def _write_wheel(directory: str, contents: dict[str, bytes]) -> str:
    info = f"{_STEM}.dist-info"
    files = {
        **contents,
        f"{info}/LICENSE": (_ROOT / "LICENSE").read_bytes(),
        f"{info}/METADATA": _metadata(),
        f"{info}/WHEEL": _WHEEL,
        f"{info}/entry_points.txt": f"[pytest11]\nholdfast = {_PYTEST_PLUGIN}\n".encode(),
    }
    record = "".join(f"{name},sha256={_digest(data)},{len(data)}\n" for name, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    path = Path(directory, f"{_STEM}-py3-none-any.whl")
    with zipfile.ZipFile(path, "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(_TIMESTAMP)[:6])
            entry.create_system, entry.external_attr = 3, 0o100644 << 16  # A regular Unix file.
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return path.name


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    build_wheel(sys.argv[1])
    build_sdist(sys.argv[1])
