"""The work that api.py and tasks.py share."""

import os
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from holdfast import Hold, Holdfast, name_of

holdfast = Holdfast(label="shop")


def post(path: str, hold: Hold) -> None:
    urllib.request.urlopen(f"{os.environ['BACKEND_URL']}/{path}?fence={hold.fence}", b"", timeout=60).close()


def send_invoices(day: str, job: Hold) -> None:
    def send(customer: int) -> None:
        job.check()
        with holdfast.lock(f"customers/{name_of(customer)}") as hold:
            post(f"invoices/{day}/{customer}", hold)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(job.wrap(send), range(10)))
