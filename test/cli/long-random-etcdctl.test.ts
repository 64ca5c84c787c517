/**
 * Gives the same generated arguments and input to `kvorum` and to a real etcdctl, and compares exit status, output and
 * the resulting store. Each has a cluster of its own, with the same keys and revisions.
 *
 * These differences are intended. etcdctl ignores surplus words of `put`, `get` and a comparison, and replaces invalid
 * UTF-8 in double quotes; kvorum rejects both without changing the store. And only kvorum reads a byte order mark at the
 * start of a line of `txn` as such, which system-encodings.test.ts covers.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClient } from 'kvorum';
import { quote } from '../../src/base/escape.js';
import { type ControlName, controlCommand } from '../../src/cli/control/subcommands.js';
import { startTestCluster } from '../support/cluster.js';
import { startCommand } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { runSubcommand, withStandardInput } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import { CommandGenerator, KEYS } from './etcdctl-generator.js';

const COMMANDS_PER_SEED = 100;
const LEASE_ID = 0xabcn;
const REJECTED_ONLY_BY_KVORUM =
  /put command needs 1 argument|get command needs one argument|surplus text|UTF-8; in double quotes/;

async function readStore(client: EtcdClient) {
  const { kvs, revision } = await client.getAll({ prefix: '' });
  return { revision, kvs: kvs.map(kv => [quote(kv.keyBytes), quote(kv.valueBytes), kv.version, kv.lease]) };
}

function removeLeadingMarks(lines: Uint8Array): Buffer {
  const text = Buffer.from(lines).toString('latin1');
  return Buffer.from(text.replace(/(?<=^|\n)(\xef\xbb\xbf)+/g, ''), 'latin1');
}

async function resetStore(client: EtcdClient): Promise<void> {
  await client.delete({ prefix: '' });
  const success = KEYS.map((key, at) => ({ put: key, value: 'b', ...(at % 2 === 0 && { lease: LEASE_ID }) }));
  await client.txn({ success });
}

test('kvorum and etcdctl do the same with generated arguments and transactions', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const start = async () => {
    const cluster = await startTestCluster(t, { members: 1 });
    const client = cluster.client();
    await client.leaseGrant({ id: LEASE_ID, ttlSeconds: 86_400 });
    return { client, flags: [`--endpoints=${cluster.endpoints}`, ...ETCDCTL_TIMEOUT_FLAGS] };
  };
  const [ours, theirs] = [await start(), await start()];
  const total = seeds(2, 5).length * COMMANDS_PER_SEED;
  const events = requireEvents(t, { 'commands that succeed': total / 5 + 1, 'commands that fail': 1 });
  for (const seed of seeds(2, 5)) {
    const generator = new CommandGenerator(seed, LEASE_ID.toString(16));
    for (let step = 0; step < COMMANDS_PER_SEED; step++) {
      if (step % 5 === 0) await Promise.all([resetStore(ours.client), resetStore(theirs.client)]);
      const { args, input: generated } = generator.next();
      const [verb = '', ...rest] = args;
      const input = verb === 'txn' ? removeLeadingMarks(generated) : generated;
      const label = `SEEDS=${seed}, step ${step}: ${JSON.stringify(args)} with the input ${quote(input)}`;
      const run = () => runSubcommand(controlCommand(verb as ControlName), ...ours.flags, ...rest);
      const actual = await withStandardInput(input, run);
      if (actual.code === 0 || !REJECTED_ONLY_BY_KVORUM.test(actual.error)) {
        const etcdctl = startCommand(undefined, etcd.control, [verb, ...theirs.flags, ...rest], { input });
        const { code, stderr } = await etcdctl.waitForExit();
        assert.equal(actual.code, code, `${label}\nkvorum: ${actual.error}\netcdctl: ${stderr.slice(0, 500)}`);
        if (code === 0) assert.equal(quote(actual.bytes), quote(etcdctl.stdoutBytes), label);
        events.count(code === 0 ? 'commands that succeed' : 'commands that fail');
      }
      assert.deepEqual(await readStore(ours.client), await readStore(theirs.client), label);
    }
  }
});
