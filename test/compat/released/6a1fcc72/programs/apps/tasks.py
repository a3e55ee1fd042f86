"""A Celery worker that ships orders and sends each day's invoices once: `celery -A tasks worker`."""

import os

from celery import Celery, signals
from shop import holdfast, post, send_invoices

from holdfast import HoldfastError, name_of

app = Celery("tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task
def orders(order_id):
    with holdfast.lock(f"orders/{name_of(order_id)}") as hold:
        post(f"orders/{order_id}", hold)


@app.task(acks_late=True, autoretry_for=(HoldfastError,), retry_backoff=True)
def invoices(day):
    holdfast.once("invoices", day, lambda job: send_invoices(day, job))


# On SIGTERM, Celery finishes its running tasks and then sends these signals.
@signals.worker_shutdown.connect
@signals.worker_process_shutdown.connect
def shut_down(**_):
    holdfast.shutdown()
