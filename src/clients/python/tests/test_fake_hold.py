"""The hold that applications use in their unit tests."""

import pytest

from holdfast import LockLost
from holdfast.fencing import FenceGuard
from holdfast.testing import FakeHold

pytestmark = pytest.mark.pure


def test_works_until_it_is_released():
    with FakeHold("job", 7) as hold, FenceGuard({}).use("job", hold.sequencer):
        hold.wrap(hold.write)("half")
    assert (hold.fence, hold.note, hold.lost.is_set()) == (7, "half", False)
    assert hold.job_key is None
    with pytest.raises(LockLost, match="released"):
        hold.check()


def test_reports_a_loss_like_a_real_hold():
    hold = FakeHold()
    hold.lose()
    assert hold.lost.is_set()
    for call in (hold.check, lambda: hold.write("late"), hold.release):
        with pytest.raises(LockLost):
            call()
    hold.release()


def test_fence_guard_requires_a_store() -> None:
    with pytest.raises(TypeError):
        FenceGuard()
