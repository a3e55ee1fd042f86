/** Stubs DNS so that a made-up host name resolves to 127.0.0.1 after a delay that the test controls. */
import dns from "node:dns";

const { lookup } = dns;

export function delayLookup(name: string, whenReady: () => Promise<void>): void {
  const delayedLookup = (host: string, ...rest: unknown[]): void => {
    const realLookup = (known: string): unknown => Reflect.apply(lookup, dns, [known, ...rest]);
    if (host === name) void whenReady().then(() => realLookup("127.0.0.1"));
    else realLookup(host);
  };
  dns.lookup = delayedLookup as typeof lookup;
}

/** Restores the real `dns.lookup`. Call this in `afterEach`. */
export function restoreLookup(): void {
  dns.lookup = lookup;
}
