/**
 * Removes undefined fields, so that they neither override earlier values in a spread nor appear in a request.
 */
export function omitUndefined<Options extends object>(options: Options): Partial<Options> {
  return Object.fromEntries(
    Object.entries(options).filter(([, value]) => value !== undefined),
  ) as Partial<Options>;
}
