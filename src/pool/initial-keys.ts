/** Reads `initialKeys` from the text of a request. `JSON.parse` would round its numbers and reorder its fields. */
import { invalidOption } from '../base/start-error.js';
import { JsonError, JsonReader } from '../host/gateway/json-reader.js';
import { isRecord } from '../runtime/value-rules.js';

type Options = Readonly<Record<string, unknown>>;

/** Returns `options`, which were parsed from `json`, with each initial value as the text to store. Throws StartError. */
export function withExactInitialKeys(options: Options, json: string): Options {
  if (!isRecord(options.initialKeys)) return options;
  const reader = new JsonReader(json);
  const readValue = (): string => (reader.peek() === '"' ? reader.string() : readJson(reader));
  const readOption = () => (reader.peek() === '{' ? Object.fromEntries(readFields(reader, readValue)) : reader.skip());
  try {
    return { ...options, initialKeys: readFields(reader, readOption).get('initialKeys') };
  } catch (error) {
    throw error instanceof JsonError ? invalidOption(`cannot read initialKeys: ${error.message}`) : error;
  }
}

function readFields<Value>(reader: JsonReader, readValue: () => Value): Map<string, Value> {
  const fields = new Map<string, Value>();
  reader.open('{');
  for (let name = reader.key(); name !== undefined; name = reader.key()) fields.set(name, readValue());
  return fields;
}

/** Returns the next value without white space, and without the optional escapes that Go and Python write. */
function readJson(reader: JsonReader): string {
  const kind = reader.peek();
  if (kind === '0') return reader.number();
  if (kind === '{') {
    const fields = readFields(reader, () => readJson(reader));
    return `{${Array.from(fields, ([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`;
  }
  if (kind !== '[') return JSON.stringify(kind === '"' ? reader.string() : reader.word());
  const elements: string[] = [];
  reader.open('[');
  while (reader.element()) elements.push(readJson(reader));
  return `[${elements.join(',')}]`;
}
