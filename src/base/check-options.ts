/**
 * Validates the options of a public call. In untyped code, a misspelled or mistyped option would otherwise fall
 * back to its default, and the call would succeed on other terms than its caller wrote.
 */

/** A result of `typeof`. */
type Kind = "string" | "number" | "boolean" | "object" | "function";

/** Maps each option of a call to its allowed types. Any option may also be `undefined` or `null`. */
export type OptionTypes<Options> = Readonly<Record<keyof Options, readonly Kind[]>>;

/** Throws TypeError for an unknown option, even one without a value, and for a value of the wrong type. */
export function checkOptions(
  call: string,
  options: object,
  known: OptionTypes<Record<string, unknown>>,
): void {
  if (options === null) return;
  const names = (): string => Object.keys(known).join(", ");
  // A URL or an AbortSignal has no entries, so it would pass for empty options.
  if (!["Object", "Module"].includes(tagOf(options)))
    throw new TypeError(`${call}: expected an options object (${names()}), but got ${formatValue(options)}`);
  for (const [name, value] of Object.entries(options)) {
    const kinds = Object.hasOwn(known, name) ? known[name] : undefined;
    if (kinds === undefined)
      throw new TypeError(`${call}: unknown option ${name}; valid options: ${names()}`);
    if (value === undefined || value === null) continue;
    if (Number.isNaN(value) || !kinds.includes(typeof value as Kind))
      throw new TypeError(
        `${call}: ${name} must be of type ${kinds.join(" or ")}, but got ${formatValue(value)}`,
      );
  }
}

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Omits the contents of strings and objects, which may be secrets. */
function formatValue(value: unknown): string {
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  return typeof value === "object" ? tagOf(value) : typeof value;
}
