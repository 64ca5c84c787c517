/** Compares `kvorum member` with `etcdctl member`, and the flags of all shared subcommands with etcdctl's help. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ControlName, controlCommand } from '../../src/cli/control/subcommands.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand, startCommand } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { toAsciiTable } from '../support/etcdctl.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

const SHARED_COMMANDS = [
  ...['get', 'put', 'del', 'txn', 'watch', 'lock', 'compact', 'defrag', 'alarm list', 'alarm disarm', 'snapshot save'],
  ...['grant', 'revoke', 'timetolive', 'list', 'keep-alive'].map(name => `lease ${name}`),
  ...['add', 'remove', 'update', 'list', 'promote'].map(name => `member ${name}`),
];

/** `ID` is the added learner. Members in one process never dial a peer URL. */
const PROGRAM = [
  'add new',
  'add new other --peer-urls=http://127.0.0.1:1',
  'add new --peer-urls=x',
  'add new --learner --peer-urls=http://127.0.0.1:2,http://127.0.0.1:1',
  'list',
  'list --consistency=s',
  'list --consistency=x',
  'update ID',
  'update ID --peer-urls=x',
  'update ID --peer-urls=http://127.0.0.1:3',
  'promote 7',
  'remove xyz',
  'remove ID',
];

test('every subcommand that etcdctl has too accepts all flags in its help', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const listFlags = async (...args: string[]): Promise<string[]> => {
    const { stdout, stderr } = await runCommand(etcd.control, args);
    const rows = [...(stdout + stderr).matchAll(/^ +(?:(-\w), )?(--[\w-]+)( duration)?/gm)];
    return rows.flatMap(([, short, long, isDuration]) =>
      [long, short ?? long].map(flag => `${flag}=${isDuration ? '1s' : '1'}`),
    );
  };
  const globalFlags = await listFlags('options');
  assert.ok(globalFlags.includes('--max-recv-bytes=1'));
  for (const line of SHARED_COMMANDS) {
    const [name = '', ...words] = line.split(' ');
    const command = { member: memberCommand, snapshot: snapshotCommand }[name] ?? controlCommand(name as ControlName);
    const flags = [...globalFlags, ...(await listFlags(name, ...words, '--help'))];
    const { code, error } = await runSubcommand(command, ...words, ...flags, '--help');
    assert.equal(code, 0, `${line}: ${error}`);
  }
});

test('member -w prints the same output and exits with the same code as etcdctl', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const cluster = await startTestCluster(t, { members: 1, startAddedMembers: false });
  const client = cluster.client();
  const connection = [`--endpoints=${cluster.endpoints}`, ...ETCDCTL_TIMEOUT_FLAGS];
  const tools = [
    async (args: string[]) => {
      const command = startCommand(t, etcd.control, ['member', ...args]);
      return { ...(await command.waitForExit()), bytes: command.stdoutBytes };
    },
    (args: string[]) => runSubcommand(memberCommand, ...args),
  ];
  const formats = ['simple', 'json', 'json --hex', 'fields', 'fields --hex', 'table'];
  for (const [round, format] of formats.entries()) {
    const transcripts: unknown[][] = [[], []];
    for (const [at, run] of tools.entries()) {
      // The ID of a removed member cannot be used again, and it derives from the URLs and the second.
      const host = `127.0.${round + 1}.${at + 1}`;
      let id = 1n << 63n;
      for (const line of PROGRAM) {
        const words = `${line} -w ${format}`.replace('ID', id.toString(16)).replaceAll('127.0.0.1', host).split(' ');
        const { code, bytes } = await run([...words, ...connection]);
        id = (await client.memberList()).find(({ isLearner }) => isLearner)?.id ?? id;
        const text = String(bytes)
          .replaceAll(host, 'HOST')
          .replaceAll(`${id}`, 'DECIMAL')
          .replaceAll(id.toString(16), 'HEX');
        // Members are ordered by their IDs, so only the words are compared here.
        transcripts[at]?.push([line, code, text.match(/\w+/g)?.sort()]);
      }
    }
    assert.deepEqual(transcripts[1], transcripts[0], format);
  }
  await client.memberAdd(['http://127.0.0.1:1'], { learner: true });
  for (const format of [...formats, 'protobuf']) {
    const [theirs, ours] = await Promise.all(
      tools.map(run => run(['list', '-w', ...format.split(' '), ...connection])),
    );
    if (format === 'table') assert.equal(String(ours?.bytes), toAsciiTable(String(theirs?.bytes)));
    else assert.deepEqual(ours?.bytes, theirs?.bytes, format);
  }
});
