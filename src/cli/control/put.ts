/** `kvorum put KEY [VALUE]`: writes a key. Without a VALUE, reads it from stdin. */
import type { Bytes, Operation } from '../../client/client.js';
import { encodePut } from '../../client/kv-requests.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import { type Arguments, parseLeaseId, type Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';

type Put = Extract<Operation, { put: Bytes }>;

export const putSubcommand: Subcommand = {
  usage: 'put KEY [VALUE] [flags]',
  about: 'Writes a key. Without a VALUE, reads it from standard input.',
  examples: ['kvorum put greeting hello', 'kvorum put settings < settings.json', 'kvorum put greeting hi --prev-kv'],
  flags: {
    lease: { type: 'string', placeholder: 'ID', help: 'attach the key to this lease' },
    'prev-kv': { type: 'boolean', help: 'print the previous key and value' },
    'ignore-value': { type: 'boolean', help: 'keep the current value' },
    'ignore-lease': { type: 'boolean', help: 'keep the current lease' },
  },
  async run(invocation) {
    const { client, output, callOptions, words, values } = invocation;
    const readsInput = words.length === 1 && values['ignore-value'] !== true;
    const { put, value, ...settings } = putOperation(invocation, readsInput ? await readStdin() : undefined);
    const response = await client.channel.unary(Method.KvPut, encodePut(put, value, settings), callOptions);
    output.put(decode('etcdserverpb.PutResponse', response));
    return 0;
  },
};

/** Converts the arguments to a put operation. `input` is used if they have no value. Throws ControlError. */
export function putOperation({ values, words }: Arguments, input?: Bytes): Put {
  const [key, value = input, ...others] = words;
  const ignoreValue = values['ignore-value'] === true;
  if (key === undefined || others.length > 0) {
    throw new ControlError(ExitCode.BadArguments, 'put command needs 1 argument and input from stdin or 2 arguments');
  }
  if (ignoreValue && words.length > 1) {
    throw new ControlError(ExitCode.BadArguments, "put command needs only 1 argument when 'ignore-value' is set");
  }
  if (value === undefined && !ignoreValue) {
    throw new ControlError(ExitCode.BadArguments, 'put command needs a value: an argument, or standard input');
  }
  return {
    put: key,
    value: value ?? '',
    lease: parseLeaseId(String(values.lease ?? '0')),
    previous: values['prev-kv'] === true,
    ignoreValue,
    ignoreLease: values['ignore-lease'] === true,
  };
}

/** Reads stdin to its end. Returns undefined if it is empty. */
async function readStdin(): Promise<Uint8Array | undefined> {
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) chunks.push(chunk as Buffer);
  return chunks.length === 0 ? undefined : Buffer.concat(chunks);
}
