/** Tests the `backup` role, which is not part of the role hierarchy. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { templateOf } from "../../../../../src/api/openapi.ts";
import { type RouteId, routeIds, routeOf } from "../../../../../src/api/routes.ts";
import type { AuditEntry } from "../../../../../src/server/frontend/handlers/contract.ts";
import { until } from "../../../../support/wait.ts";
import { firstToken, type ServerFixture, securedAccess, startServer } from "../../harness.ts";

const audited: AuditEntry[] = [];
let server: ServerFixture;

const putToken = (role: string, names: string) =>
  server.request(
    "PUT",
    `/v1/tokens/${role}`,
    { grants: [{ role, names }], newSecret: true },
    { "holdfast-token": firstToken },
  );

/** Returns the routes that a token may call if it has this role on all names. */
async function routesAllowedFor(role: string): Promise<readonly RouteId[]> {
  const headers = { "holdfast-token": String((await putToken(role, "*")).body["token"]) };
  const allowed: RouteId[] = [];
  for (const id of routeIds) {
    const path = templateOf(routeOf(id)).replace(/\{\w+\}/, "x");
    const response = await fetch(server.url + path, { method: routeOf(id).method, headers });
    await response.arrayBuffer();
    if (response.status !== 403) allowed.push(id);
  }
  return allowed;
}

beforeAll(async () => {
  const audit = (entry: AuditEntry): void => void audited.push(entry);
  server = await startServer({ http: { access: () => securedAccess, audit } });
  await until(() => server.node.staleView().state.version >= 3);
});

afterAll(() => server.close());

it("the backup role adds audited backups to the monitor role's permissions", async () => {
  const forMonitor = await routesAllowedFor("monitor");
  const forBackup = await routesAllowedFor("backup");

  expect(forBackup).toEqual(routeIds.filter((id) => id.endsWith("-backup") || forMonitor.includes(id)));
  expect(audited.filter(({ status }) => status === 200)).toContainEqual(
    expect.objectContaining({ did: "get-backup", caller: expect.objectContaining({ name: "backup" }) }),
  );
});

it("the operate role does not allow backups", async () => {
  expect(await routesAllowedFor("operate")).not.toContain("get-backup");
});

it("the backup role cannot be scoped to specific names", async () => {
  expect(await putToken("backup", "billing/")).toMatchObject({
    status: 422,
    body: { errors: [{ path: "/grants/0/names", message: "must be * for the backup role" }] },
  });
});
