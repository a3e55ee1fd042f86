import { createHoldfast } from "holdfast";

const holdfast = createHoldfast();
const customers = ["ann", "bob", "cem"];

await holdfast.withLock("import", async (lock) => {
  // The note is what the previous holder wrote, on any machine. Initially it is empty.
  for (let done = Number(lock.note); done < customers.length; done++) {
    console.log(`imports ${customers[done]}`);
    await lock.write(`${done + 1}`);
  }
});

await holdfast.close();
