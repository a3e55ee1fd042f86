// Serves all of a process's waiting orders under one hold. `sellAll` returns one result for each order.

export function createSeller(holdfast, name, sellAll) {
  let open; // The batch that is waiting for the lock.
  function startBatch() {
    const batch = { orders: [] };
    const close = () => (open = open === batch ? undefined : open);
    const work = (lock) => {
      close();
      return sellAll(batch.orders, lock);
    };
    batch.results = holdfast.withLock(name, { deadlineMs: 500 }, work).finally(close);
    return batch;
  }
  return async (order) => {
    open ??= startBatch();
    const index = open.orders.push(order) - 1;
    return (await open.results)[index];
  };
}
