"""Holds its own lock while it waits for the gate. Fails if it loses the lock."""

from holdfast import Holdfast

with Holdfast() as holdfast, holdfast.lock("app/python") as own, holdfast.lock("app/gate"):
    own.check()
