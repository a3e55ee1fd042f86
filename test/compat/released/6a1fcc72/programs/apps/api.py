"""A FastAPI service that ships orders and sends each day's invoices once: `uvicorn api:app`."""

import asyncio
import contextlib

from fastapi import Depends, FastAPI, HTTPException
from shop import holdfast, post, send_invoices

from holdfast import Hold, NotAcquired, name_of


@contextlib.asynccontextmanager
async def lifespan(_):
    yield
    await holdfast.shutdown_async()  # Runs after the last response.


async def lock_order(order_id: int):
    try:
        async with holdfast.lock(f"orders/{name_of(order_id)}", wait=60) as hold:
            yield hold
    except NotAcquired:
        raise HTTPException(409, "The order is being changed.") from None


app = FastAPI(lifespan=lifespan)
order_lock = Depends(lock_order, scope="function")  # Releases before the response, so a loss fails it.


@app.post("/orders/{order_id}")
def ship(order_id: int, hold: Hold = order_lock):
    post(f"orders/{order_id}", hold)


@app.post("/invoices/{day}")
async def invoices(day: str):
    await holdfast.once_async("invoices", day, lambda job: asyncio.to_thread(send_invoices, day, job))
