import { createHoldfast } from "holdfast";

const holdfast = createHoldfast();
const balances = { "acct/1": 100, "acct/2": 100 };
type Account = keyof typeof balances;

async function move(amount: number, from: Account, to: Account): Promise<void> {
  // Both locks or neither, so transfers in opposite directions cannot deadlock.
  await holdfast.withLock([from, to], () => {
    balances[from] -= amount;
    balances[to] += amount;
  });
}

await Promise.all([move(30, "acct/1", "acct/2"), move(10, "acct/2", "acct/1")]);
console.log(`${balances["acct/1"]} and ${balances["acct/2"]}`);
await holdfast.close();
