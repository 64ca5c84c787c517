/** Checks whether a new value would break the readers of a key that holds JSON. */

/** Returns true if `before` is valid JSON and `after` is not. Undefined stands for bytes that are not UTF-8. */
export function breaksJson(before: string | undefined, after: string | undefined): boolean {
  return isJson(before) && !isJson(after);
}

function isJson(text = ''): boolean {
  // A failed parse is slow, and an import checks every value that it replaces.
  if (!/^\s*[-\d"[{tfn]/.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
