/** The reserved slots of a port that is at its connection limit. */
import { Socket } from "node:net";
import { expect, it } from "vitest";
import type { RequestClass } from "../../../../src/api/routes.ts";
import { ConnectionSlots } from "../../../../src/server/frontend/listener/connection-slots.ts";

/** Returns the sockets that got a reserved slot before one was denied. */
function fill(slots: ConnectionSlots, requestClass: RequestClass): readonly Socket[] {
  const sockets: Socket[] = [];
  for (;;) {
    const connection = slots.add(new Socket());
    if (!slots.takeReserved(connection, "app", requestClass)) return sockets;
    sockets.push(connection.socket);
  }
}

it("a reserved slot is returned when its connection closes", () => {
  const slots = new ConnectionSlots(0);

  for (const socket of fill(slots, "renewal").slice(0, 3)) socket.emit("close");

  expect(fill(slots, "renewal")).toHaveLength(3);
});

it("note writes take none of the slots for releases", () => {
  const slots = new ConnectionSlots(0);

  expect(fill(slots, "record")).not.toHaveLength(0);

  expect(fill(slots, "release")).toHaveLength(fill(new ConnectionSlots(0), "release").length);
});
