/**
 * Encodes any string, such as a customer ID, a path or an address, as one segment of a lock name. Different
 * strings give different names, and simple IDs are unchanged. Example:
 * `` withLock(`customer/${nameOf(id)}`, …) ``
 */
export declare function nameOf(text: string): string;
