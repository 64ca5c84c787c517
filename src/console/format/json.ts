/** Indents and compacts JSON token by token. Parsing and serializing it would round large numbers and reorder keys. */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
const OPENING = ['{', '['];
const CLOSING = ['}', ']'];
/** Deeper levels are not indented further, because the result would grow with the square of the depth. */
const DEPTH_MAX = 20;

/** Returns the tokens of a JSON object or array, or undefined for any other text. */
function tokenize(text: string): readonly string[] | undefined {
  if (!/^\s*[{[]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  return text.match(TOKEN) ?? [];
}

/** Returns a JSON object or array without white space between its tokens, or undefined for any other text. */
export const compactJson = (text: string): string | undefined => tokenize(text)?.join('');

/** Returns a JSON object or array indented by two spaces, or undefined for any other text. */
export function indentJson(text: string): string | undefined {
  let depth = 0;
  const line = (): string => `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
  const parts = tokenize(text)?.map((token, at, tokens) => {
    if (token === ':') return ': ';
    if (token === ',') return token + line();
    if (OPENING.includes(token) && !CLOSING.includes(tokens[at + 1] ?? '')) {
      depth += 1;
      return token + line();
    }
    if (CLOSING.includes(token) && !OPENING.includes(tokens[at - 1] ?? '')) {
      depth -= 1;
      return line() + token;
    }
    return token;
  });
  return parts?.join('');
}
