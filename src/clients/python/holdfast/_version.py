"""The package's version, which must equal the version in package.json."""

__version__ = "0.8.0"
