/** Compares `kvorum get --snapshot FILE` with the server that wrote the file. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { connect } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

const KEYS = ['a', 'a/1', 'a/2', 'a/é', 'b', 'b/1', 'c'];
const WRITES = 40;
const COMPACT_REVISION = 10;

export const get = (...args: string[]) => runSubcommand(controlCommand('get'), ...args);

function randomFlags(random: Prng): string[] {
  const pick = <Item>(...items: Item[]): Item => items[random.nextBelow(items.length)] as Item;
  const sometimes = (...flags: string[]): string[] => (random.nextBelow(4) === 0 ? flags : []);
  const revision = (): number => random.nextBelow(WRITES + 5);
  return [
    ...pick(
      [pick(...KEYS, '')],
      [pick('', 'a', 'a/'), '--prefix'],
      [pick(...KEYS), '--from-key'],
      ['a/', pick(...KEYS)],
    ),
    ...sometimes(`--rev=${revision()}`),
    ...sometimes(`--limit=${random.nextBelow(4)}`),
    // Equal versions have no defined order in etcd, and it sorts without the values if only keys are requested.
    ...sometimes(pick('--keys-only', '--count-only', '--sort-by=VALUE', '--sort-by=MODIFY', '--sort-by=CREATE')),
    ...sometimes(`--order=${pick('ASCEND', 'DESCEND')}`),
    ...sometimes(`--${pick('min', 'max')}-${pick('create', 'mod')}-rev=${revision()}`),
    ...['-w', 'fields'],
  ];
}

/** Fills a server, saves its snapshot, and asserts that both answer random requests alike. */
export async function compareWithServer(t: TestContext, endpoint: string): Promise<void> {
  const client = connect({ endpoints: [endpoint] });
  t.after(() => client.close());
  const history = new Prng(1);
  for (let write = 0; write < WRITES; write++) {
    const key = KEYS[history.nextBelow(KEYS.length)] as string;
    await (history.nextBelow(5) === 0 ? client.delete(key) : client.put(key, String(history.nextUint32())));
  }
  await client.compact(COMPACT_REVISION);
  const path = join(temporaryDirectory(t), 'snapshot.db');
  await runSubcommand(snapshotCommand, 'save', path, '--endpoints', endpoint);
  const run = async (...args: string[]) => {
    const { code, out, error } = await get(...args);
    return {
      code,
      out: out.replace(/^"(ClusterID|MemberID|RaftTerm)".*\n/gm, ''),
      error: error.replace(`${path}: `, ''),
    };
  };
  const events = requireEvents(t, ['responses with keys', 'responses without keys'], ['errors']);
  for (const seed of seeds(30, 150)) {
    const flags = randomFlags(new Prng(seed));
    const expected = await run(...flags, '--endpoints', endpoint, ...ETCDCTL_TIMEOUT_FLAGS);
    assert.deepEqual(await run(...flags, '--snapshot', path), expected, `SEEDS=${seed}: ${flags.join(' ')}`);
    if (expected.code !== 0) events.count('errors');
    else events.count(expected.out.includes('"Key"') ? 'responses with keys' : 'responses without keys');
  }
}
