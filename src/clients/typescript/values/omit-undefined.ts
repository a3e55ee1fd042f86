/**
 * Removes undefined fields, so that they neither override earlier values in a spread nor appear in a request.
 */
export function omitUndefined<Options extends object>(options: Options): Partial<Options> {
  const defined: Partial<Options> = {};
  for (const key of Object.keys(options) as (keyof Options)[])
    if (options[key] !== undefined) defined[key] = options[key];
  return defined;
}
