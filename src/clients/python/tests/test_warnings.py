"""A warning about a job's setup appears once, unless the application has silenced it."""

import pathlib
import subprocess
import sys

import pytest

import holdfast


@pytest.mark.pure
@pytest.mark.parametrize(
    ("setup", "count"),
    [("pass", 1), ("logging.basicConfig()", 1), ("logging.getLogger('holdfast').setLevel('ERROR')", 0)],
)
def test_a_schedule_warning_needs_no_logging_setup(setup, count):
    code = f"import logging, holdfast._events as events; {setup}; events.warn_visibly('100% late')"
    folder = pathlib.Path(holdfast.__file__).parent.parent
    result = subprocess.run([sys.executable, "-c", code], cwd=folder, capture_output=True, check=True)
    assert result.stderr.count(b"100% late") == count
