import { createHoldfast } from "holdfast";

const holdfast = createHoldfast();

// At most twenty connections to the old database, across all machines.
const connections = holdfast.semaphore("old-database");
const result = await connections.withPermits({ permits: 2, capacity: 20 }, async () => "two rows");
console.log(result);

await holdfast.close();
