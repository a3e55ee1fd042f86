"""Fixtures for pytest, which loads this module when the package is installed."""

from __future__ import annotations

import shlex
from typing import Iterator

import pytest

from ._client import Holdfast
from ._shutdown import holds_in_use
from .testing import dev_cluster


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("holdfast_command", "The command that runs the Holdfast CLI.", default="holdfast")


@pytest.fixture(scope="session")
def holdfast_endpoints(pytestconfig: pytest.Config) -> Iterator[list[str]]:
    """The endpoints of a one-node cluster that all tests share."""
    with dev_cluster(shlex.split(pytestconfig.getini("holdfast_command"))) as endpoints:
        yield endpoints


@pytest.fixture
def holdfast_client(holdfast_endpoints: list[str]) -> Iterator[Holdfast]:
    """A client without lock-delay, whose locks are released after the test."""
    with Holdfast(holdfast_endpoints, lock_delay=0) as client:
        yield client
        for hold in holds_in_use(client._lifecycle):
            if not hold._blocks and (release := hold._stop()) is not None:
                release.send()
