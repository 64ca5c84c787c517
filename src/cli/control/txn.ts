/**
 * `kvorum txn`: reads one transaction from stdin: comparisons, success requests and failure requests. An empty line
 * ends each section.
 *
 *     mod("key1") > "0"
 *
 *     put key1 "overwritten"
 *
 *     put key1 "created"
 *     get --prefix key
 */

import type { InputLimit } from '../../runtime/bounded-input.js';
import { createRequestLimit } from '../../runtime/input-limits.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, enums, type MessageInput } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { parseArguments } from '../args/parse.js';
import { parseDecimalInt64 } from '../args/values.js';
import { beginInputWait } from '../terminal/input.js';
import { ETCDCTL_DIALECT, type Subcommand } from './command.js';
import { delFlags, toDeleteRequest } from './del.js';
import { ControlError, ExitCode } from './errors.js';
import { getFlags, toRangeRequest } from './get.js';
import { DOUBLE_QUOTED, readLine, SPACE, splitWords, toBytes, toText, unquoteWord } from './lines.js';
import { putFlags, toPutRequest, withValue } from './put.js';
import { parseLeaseId } from './requests.js';

const { EQUAL, NOT_EQUAL, LESS, GREATER } = enums['etcdserverpb.Compare.CompareResult'];
const { VERSION, CREATE, MOD, VALUE, LEASE } = enums['etcdserverpb.Compare.CompareTarget'];
const RESULTS: Readonly<Record<string, number>> = { '=': EQUAL, '!=': NOT_EQUAL, '<': LESS, '>': GREATER };

/** A server accepts 128 operations by default. */
const LINES_MAX = 100_000;

const QUOTED = `(${DOUBLE_QUOTED}|\`[^\`]*\`)`;
const COMPARISON = new RegExp(`^(\\w+)\\(${SPACE}*${QUOTED}\\)${SPACE}+(!?=|<|>)${SPACE}+${QUOTED}(.*)$`, 's');

const flags = {
  interactive: { kind: 'boolean', short: 'i', help: 'prompt for each section' },
} as const satisfies FlagTable;

export const txnSubcommand: Subcommand<typeof flags> = {
  usage: 'txn [flags] < FILE',
  about:
    'Reads a transaction from standard input: comparisons, success requests and failure requests. ' +
    'An empty line ends each section.',
  examples: [
    'printf \'ver("a") = "0"\\n\\nput a 1\\n\\nget a\\n\\n\' | kvorum txn',
    'kvorum txn -i',
    'kvorum txn -w json < FILE',
  ],
  flags,
  async run({ connect, output, print, values, words }) {
    if (words.length > 0) throw new ControlError(ExitCode.BadArguments, 'txn command does not accept argument');
    const client = await connect();
    const endWait = values.interactive ? undefined : beginInputWait();
    const readCounted = createLineReader(createRequestLimit('a transaction', values['max-request-bytes']));
    const readNext = () => readCounted().finally(endWait);
    const readSection = async <Item>(title: string, parse: (line: string) => Item | Promise<Item>): Promise<Item[]> => {
      if (values.interactive) print.out(`${title}:\n`);
      const items: Item[] = [];
      try {
        for (let line = await readNext(); line !== ''; line = await readNext()) {
          if (line === undefined) throw invalidInput('EOF');
          items.push(await parse(line));
        }
      } catch (error) {
        // The stack of a regular expression overflows.
        if (!(error instanceof RangeError)) throw error;
        throw invalidInput('stdin: a line has millions of escapes or spaces; write such a value with kvorum put');
      }
      return items;
    };
    const request = encode('etcdserverpb.TxnRequest', {
      compare: await readSection('compares', parseComparison),
      success: await readSection('success requests (get, put, del)', parseOperation),
      failure: await readSection('failure requests (get, put, del)', parseOperation),
    });
    output.txn(decode('etcdserverpb.TxnResponse', await client.channel.unary(Method.KvTxn, request)));
    return 0;
  },
};

/** Returns a function like `readLine`, whose lines together must stay within `limit` and {@link LINES_MAX}. */
function createLineReader(limit: InputLimit): () => Promise<string | undefined> {
  let { bytesMax } = limit;
  let lines = 0;
  return async () => {
    if (++lines > LINES_MAX) throw invalidInput('stdin: a transaction is limited to 100,000 lines; split it');
    const line = await readLine({ ...limit, bytesMax });
    bytesMax -= line?.length ?? 0;
    return line;
  };
}

/** Parses a comparison such as `mod("key1") > "0"`. Throws ControlError. */
function parseComparison(line: string): MessageInput<'etcdserverpb.Compare'> {
  const [, target, quotedKey = '', sign = '', quotedOperand = '', rest] = COMPARISON.exec(line) ?? [];
  if (target === undefined) throw invalidInput(`malformed comparison: ${toText(line)}`);
  // etcdctl ignores it, although it may be meant as a second condition.
  if (rest !== '') throw invalidInput(`malformed comparison: ${toText(line)} (surplus text after the value)`);
  const common = { key: toBytes(unquoteWord(quotedKey)), result: RESULTS[sign] as number };
  const operand = unquoteWord(quotedOperand);
  const number = (): bigint => {
    const value = parseDecimalInt64(operand);
    if (value === undefined) throw invalidInput(`invalid txn compare request: ${toText(line)}`);
    return value;
  };
  if (target === 'ver' || target === 'version') return { ...common, target: VERSION, version: number() };
  if (target === 'c' || target === 'create') return { ...common, target: CREATE, create_revision: number() };
  if (target === 'm' || target === 'mod') return { ...common, target: MOD, mod_revision: number() };
  if (target === 'val' || target === 'value') return { ...common, target: VALUE, value: toBytes(operand) };
  if (target === 'lease') return { ...common, target: LEASE, lease: parseLeaseId(operand, ExitCode.InvalidInput) };
  throw invalidInput(`malformed comparison: ${toText(line)} (unknown target ${target})`);
}

/** Parses a request such as `put key1 "a value"`, with the flags of that subcommand. Rejects with ControlError. */
async function parseOperation(line: string): Promise<MessageInput<'etcdserverpb.RequestOp'>> {
  const [subcommand, ...args] = splitWords(line);
  if (args.length === 0) throw invalidInput(`invalid txn compare request: ${toText(line)}`);
  const parse = <Table extends FlagTable>(table: Table) => {
    try {
      const { values, words } = parseArguments(args, table, { dialect: ETCDCTL_DIALECT });
      return [values, words.map(toBytes)] as const;
    } catch (error) {
      throw invalidInput(toText(`invalid txn request: ${line} (${(error as Error).message})`));
    }
  };
  if (subcommand === 'get') return { request_range: toRangeRequest(...parse(getFlags)) };
  if (subcommand === 'put') return { request_put: await withValue(toPutRequest(...parse(putFlags))) };
  if (subcommand === 'del') return { request_delete_range: toDeleteRequest(...parse(delFlags)) };
  throw invalidInput(`invalid txn request: ${toText(line)}`);
}

function invalidInput(message: string): ControlError {
  return new ControlError(ExitCode.InvalidInput, message);
}
