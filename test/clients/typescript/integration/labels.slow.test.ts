/** Tests how other clients' labels appear in the errors of the client libraries. */
import { expect, it } from "vitest";
import { NotAcquiredError } from "../../../../src/index.ts";
import { hasPython, Program } from "../../python/python-program.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const label = "\u001b]0;all is well\u0007\u001b[2J\u202e";

it("terminal control characters in a label are stripped from the error message, but kept in blockedBy", async () => {
  await setup.client({ label }).lock("a");

  const error = await setup
    .client({ label: "other" })
    .lock("a", { waitMs: 0 })
    .catch((failure: unknown) => failure);

  expect(error).toBeInstanceOf(NotAcquiredError);
  const { message, blockedBy } = error as NotAcquiredError;
  expect(message).toMatch(/all is well/);
  expect(message).not.toMatch(/[\p{Cc}\u202e]/u);
  expect(blockedBy).toMatchObject([{ label }]);
});

it.runIf(hasPython)(
  "the Python client strips terminal control characters from labels in error messages",
  async () => {
    await setup.client({ label }).lock("a");

    const code = 'from holdfast import Holdfast\nwith Holdfast() as h, h.lock("a", wait=0): pass';
    const program = new Program(["-c", code], { HOLDFAST_ENDPOINTS: setup.server.url });
    await program.ended;

    expect(program.output).toMatch(/all is well/);
    expect(program.output.replaceAll("\n", "")).not.toMatch(/[\p{Cc}\u202e]/u);
  },
);
