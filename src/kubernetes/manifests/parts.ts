/** Parses a large YAML document, such as an exported list, in parts. A syntax tree takes 100 times the size of its text. */
import { type Document, hasContent } from './documents.js';
import { invalidManifest, REQUEST_BYTES_MAX } from './manifest.js';

const SEQUENCE_ITEM = /^ *-( |$)/;

/** Returns the value of a document. An alias must be in the part of its anchor. Throws StartError. */
export function parseInParts(document: Document, parse: (part: Document) => unknown): unknown {
  const { file, line, lines } = document;
  if (lines.reduce((sum, text) => sum + text.length + 1, 0) <= REQUEST_BYTES_MAX) return parse(document);
  const parseLines = (from: number, to?: number): unknown =>
    parseInParts({ file, line: line + from, lines: lines.slice(from, to) }, parse);
  const first = lines.findIndex(hasContent);
  const head = lines[first] ?? '';
  const isSequence = SEQUENCE_ITEM.test(head);
  const isEntry = (text: string): boolean =>
    hasContent(text) && text.search(/\S/) === head.search(/\S/) && SEQUENCE_ITEM.test(text) === isSequence;
  const entries = lines.flatMap((text, at) => (isEntry(text) ? at : []));
  if (entries.length > 1 && !/^ *[[{]/.test(head)) {
    const middle = entries[entries.length >> 1] as number;
    const halves = [parseLines(0, middle), parseLines(middle)];
    return isSequence ? halves.flat() : { ...(halves[0] as object), ...(halves[1] as object) };
  }
  if (isSequence) return [parseInParts({ ...document, lines: lines.with(first, head.replace('-', ' ')) }, parse)];
  if (/^ *[\w./-]+: *$/.test(head)) {
    const [key] = Object.keys(parse({ file, line: line + first, lines: [head] }) as object);
    return { [key as string]: parseLines(first + 1) };
  }
  throw invalidManifest(`${file}:${line}`, "a value exceeds the API server's limit of 3 MiB; make it smaller");
}
