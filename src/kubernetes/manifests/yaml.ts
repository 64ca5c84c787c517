/**
 * Lets the API server parse YAML, because it has kubectl's parser. Other parsers differ in numbers, tags, repeated keys,
 * aliases and indentation.
 *
 * The text becomes the `data` of a ControllerRevision, which may be anything. A dry run returns it as JSON.
 */
import { type ApiClient, ApiError } from '../api-client.js';
import { type Document, hasContent } from './documents.js';
import { parseJson } from './json.js';
import { invalidManifest } from './manifest.js';

/** Webhooks usually exempt this namespace. Strict validation would reject a repeated key. */
const PATH = '/apis/apps/v1/namespaces/kube-system/controllerrevisions?dryRun=All&fieldValidation=Ignore';
const HEADER = ['metadata: { generateName: kvorum-manifest- }', 'data:', ' document:'];
const INDENT = '  ';
/** The line breaks of YAML 1.1 at which a document was not split. */
const RARE_LINE_BREAK = /[\r\u0085\u2028\u2029]/g;
/** The API server's limit. */
const REQUEST_BYTES_MAX = 3 * 1024 * 1024;
/** The parser's message, between the name of the type and a hexadecimal dump of the request. */
const SYNTAX_ERROR = /ControllerRevision\): (?:yaml: |json: )?(?:line (\d+): )?(.*?)(?: \([\da-f]+ \.\.\.\))?$/s;
const SEQUENCE_ITEM = /^ *-( |$)/;

/** Resolves with the value of a document. Rejects with StartError, or with the signal's reason. */
export async function parseYaml(document: Document, api: ApiClient, signal: AbortSignal): Promise<unknown> {
  const { file, line, lines } = document;
  const indented = lines.map(text => INDENT + text.replace(RARE_LINE_BREAK, `$&${INDENT}`));
  const body = Buffer.from([...HEADER, ...indented, ''].join('\n'));
  if (body.length > REQUEST_BYTES_MAX) return await parseInParts(document, part => parseYaml(part, api, signal));
  const response = await api.send('POST', PATH, { body, headers: { 'content-type': 'application/yaml' }, signal });
  if (response.status < 300) return (parseJson(response.text) as { data: { document: unknown } }).data.document;

  const error = new ApiError(response);
  const [, number, problem] = SYNTAX_ERROR.exec(error.message) ?? [];
  if (problem === undefined) {
    const cause = `the API server rejected the dry run of a ControllerRevision that parses YAML: ${error.message}`;
    throw invalidManifest(`${file}:${line}`, `${cause}; allow it in kube-system, or write the file as JSON`, error);
  }
  const offset = Math.max(Number(number ?? 0) - HEADER.length - 1, 0);
  throw invalidManifest(`${file}:${line + offset}`, `invalid YAML or JSON: ${problem}`, error);
}

/** Parses a block that exceeds one request, such as an exported list. An alias must be in the part of its anchor. */
async function parseInParts(document: Document, parse: (part: Document) => Promise<unknown>): Promise<unknown> {
  const { file, line, lines } = document;
  const parseLines = (from: number, to?: number) => parse({ file, line: line + from, lines: lines.slice(from, to) });
  const first = lines.findIndex(hasContent);
  const head = lines[first] ?? '';
  const isSequence = SEQUENCE_ITEM.test(head);
  const isEntry = (text: string): boolean =>
    hasContent(text) && text.search(/\S/) === head.search(/\S/) && SEQUENCE_ITEM.test(text) === isSequence;
  const entries = lines.flatMap((text, at) => (isEntry(text) ? at : []));
  if (entries.length > 1 && !/^ *[[{]/.test(head)) {
    const middle = entries[entries.length >> 1] as number;
    const halves = [await parseLines(0, middle), await parseLines(middle)];
    return isSequence ? halves.flat() : { ...(halves[0] as object), ...(halves[1] as object) };
  }
  if (isSequence) return [await parse({ ...document, lines: lines.with(first, head.replace('-', ' ')) })];
  if (/^ *[\w./-]+: *$/.test(head)) {
    const [key] = Object.keys((await parseLines(first, first + 1)) as object);
    return { [key as string]: await parseLines(first + 1) };
  }
  throw invalidManifest(`${file}:${line}`, "a value exceeds the API server's limit of 3 MiB; make it smaller");
}
