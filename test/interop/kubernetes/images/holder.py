"""Holds a lock, and exits if it is lost."""

from holdfast import Holdfast

with Holdfast() as holdfast, holdfast.lock("cron/python") as lock:
    print("holding", flush=True)
    lock.lost.wait()
