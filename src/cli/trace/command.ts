/** `kvorum trace`: prints the requests of a running cluster as they finish. */
import { once } from 'node:events';
import { escapeBytes, escapeJson, escapeLine } from '../../base/escape.js';
import { readField } from '../../base/json-bytes.js';
import { plural } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import { fromRequestJson, type TraceBatch, type TraceRecordJson } from '../../base/trace-json.js';
import { formatTraceRecord, isFailure } from '../../base/trace-record.js';
import { decodeValue } from '../../kubernetes/values/load.js';
import { formatYaml } from '../../kubernetes/values/yaml.js';
import { validateBody } from '../../lab/fields.js';
import { TRACE_FIELDS, type TraceParams } from '../../lab/queries.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseFlag, toFlag } from '../args/lab-fields.js';
import { parseArguments } from '../args/parse.js';
import { targetFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import type { Printer } from '../terminal/printer.js';
import { createPaint, type Paint } from '../terminal/style.js';
import { openTrace } from './sources.js';

/** `--key` is the private key of a client certificate in every other command, so a trace has only prefixes. */
const { key: _key, key64: _key64, ...FIELDS } = TRACE_FIELDS;

const flags = {
  json: { kind: 'boolean', help: 'print one JSON object per line' },
  ...targetFlags,
  lab: { kind: 'text', placeholder: 'URL', help: 'use the cluster of the lab at this URL' },
  ...helpFlags,
} as const satisfies FlagTable;

const filterFlags: FlagTable = Object.fromEntries(Object.values(FIELDS).map(field => [field.flag, toFlag(field)]));

const help: HelpText = {
  usage: ['trace [flags]'],
  about:
    'Prints each request of a running kvorum cluster when it has finished: its time in UTC, proxy, user, member, ' +
    'method, keys, revision, duration and error. Passwords never appear. Values appear only with --values, ' +
    'as YAML, with Kubernetes objects decoded.',
  examples: ['kvorum trace', 'kvorum trace --prefix jobs/ --watch-events', 'kvorum trace --proxy worker-1 --json'],
  groups: { Filters: filterFlags, Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

/** Runs until it is interrupted or its output is closed. Rejects with StartError, also when the cluster stops. */
export async function traceCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, { ...filterFlags, ...flags, ...accessFlags });
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`trace takes only flags, got ${words[0]}; use --prefix`);
  const params = parseFilters(values);
  const paint = createPaint(print.isTerminal === true);
  exitWhenOutputCloses();
  for await (const batch of await openTrace(values, params, text => print.error(`kvorum: ${text}\n`))) {
    const lines = values.json === true ? formatJson(batch) : await formatText(batch, paint);
    if (lines.length > 0) print.out(`${lines.join('\n')}\n`);
    // Where writes are asynchronous, a slow reader would otherwise fill this process's memory.
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
  return 0;
}

function parseFilters(values: Readonly<Record<string, unknown>>): TraceParams {
  const parsed = Object.entries(FIELDS).map(([name, field]) => [name, parseFlag(field, values[field.flag])] as const);
  const params = Object.fromEntries(
    parsed.filter(([name, value]) => value !== undefined && (name !== 'prefix' || value !== '')),
  );
  const problem = validateBody('trace', FIELDS, params);
  if (problem !== undefined) throw invalidOption(problem);
  return params;
}

function formatJson({ dropped, records }: TraceBatch): string[] {
  const gap = dropped > 0 ? [{ kind: 'dropped', count: dropped }] : [];
  return [...gap, ...records].map(value => escapeJson(JSON.stringify(value)));
}

async function formatText({ dropped, records }: TraceBatch, paint: Paint): Promise<string[]> {
  const lines = dropped > 0 ? [paint('yellow', `${plural(dropped, 'record')} dropped`)] : [];
  for (const record of records) {
    lines.push(paint(colorOf(record), formatTraceRecord(fromRequestJson(record))), ...(await formatValues(record)));
  }
  return lines;
}

/** Returns an indented YAML document for each value. */
async function formatValues({ keys, revision }: TraceRecordJson): Promise<string[]> {
  const documents: string[] = [];
  for (const { key, key64, value, value64, valueError } of keys) {
    if ((value ?? value64 ?? valueError) === undefined) continue;
    const body =
      valueError === undefined
        ? formatYaml(await decodeValue(readField(value, value64), { revision })).slice(0, -1)
        : `# cannot read the value: ${escapeLine(valueError)}`;
    documents.push(`# ${escapeBytes(readField(key, key64))}\n${body}`.replace(/^(?=.)/gm, '    '));
  }
  return documents;
}

function colorOf({ method, code, rule }: TraceRecordJson): 'red' | 'yellow' | undefined {
  if (isFailure(method, code)) return 'red';
  return rule === undefined ? undefined : 'yellow';
}
