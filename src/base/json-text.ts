/** Checks of text that may be JSON. */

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

/**
 * Returns whether the brackets of a text are nested more than `depthMax` levels deep. `JSON.parse` has no such limit, and
 * takes gigabytes for some megabytes of brackets.
 */
export function exceedsDepth(text: string, depthMax: number): boolean {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length && depth <= depthMax; at++) {
    const character = text[at];
    if (character === '"') isInString = !isInString;
    else if (isInString) at += character === '\\' ? 1 : 0;
    else if (character === '[' || character === '{') depth++;
    else if (character === ']' || character === '}') depth--;
  }
  return depth > depthMax;
}
