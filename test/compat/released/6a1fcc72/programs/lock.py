"""A lock from Python. Install the client first: pip install ./src/clients/python"""

import sys

from holdfast import Holdfast

with Holdfast(label="python") as holdfast, holdfast.lock("python/job", wait=60) as lock:
    print("held, fence", lock.fence, flush=True)
    for _ in range(int(sys.argv[1])):
        if lock.lost.wait(1):
            sys.exit("lost it")
print("released")
