/**
 * Assigns test files to suites by their path alone. The vitest configurations read this table, and
 * test/repo/suites.test.ts checks that every test file is in exactly one suite.
 */
interface Suite {
  readonly include: string[];
  readonly exclude: string[];
}

const slow = ["test/e2e/**/*.test.ts", "test/**/*.slow.test.ts"];
const alone = ["test/**/*.alone.test.ts"];
const clients = ["test/interop/**/*.test.ts"];
const full = ["test/interop/**/*.full.test.ts"];
const conformance = ["test/conformance/**/*.test.ts"];
const elsewhere = [...clients, ...conformance, "test/.artifacts/**"];

export const suites = {
  /** `npm test`. */
  quick: { include: ["test/**/*.test.ts"], exclude: [...slow, ...alone, ...elsewhere] },
  /** `npm run test:slow`. */
  slow: { include: slow, exclude: [...alone, ...elsewhere] },
  /** The end of `npm run test:slow`: tests that need all CPUs to themselves. */
  alone: { include: alone, exclude: elsewhere },
  /** `npm run clients`. */
  clients: { include: clients, exclude: full },
  /** `npm run test:full`, which only `.ci/run --full` runs. */
  full: { include: full, exclude: [] },
  /** `npm run conformance`. */
  conformance: { include: conformance, exclude: [] },
} satisfies Readonly<Record<string, Suite>>;
