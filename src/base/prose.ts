/** Formats counts and lists for sentences. */

/** Formats a count with its noun, such as `1 key` or `1,024 keys`. */
export const plural = (value: number, one: string, many = `${one}s`): string =>
  `${value.toLocaleString('en-US')} ${value === 1 ? one : many}`;

/** Formats a list as `m1`, `m1 and m2` or `m1, m2 and m3`. */
export const formatList = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
