/** The commands, next to etcdctl and etcdutl, and `kvorum-etcd` next to etcd. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { TestContext } from 'node:test';
import { type CommandOptions, readOutput, startCommand } from '../../../test/support/command.js';
import { MemberProcesses } from '../../../test/support/member-processes.js';
import { eventually } from '../../../test/support/wait.js';
import { type Context, type Feature, repeat, type Section } from '../feature.js';
import { countKeys, PREFIX, readRevision } from '../keys.js';
import { grantLeases } from './leases.js';

const COMMAND = { interfaces: ['command'] } as const;
const STORE = { ...COMMAND, size: 50_000, valueBytes: 100, startsWith: 'shared keys' } as const;
const KEY_FILE = { ...COMMAND, size: 20_000, valueBytes: 100, isKvorumOnly: true } as const;

function toCommandLine({ server }: Context, args: readonly string[]): [program: string, args: string[]] {
  const [program, ...rest] = server.programs.control;
  return [program as string, [...rest, ...args]];
}

function toEnvironment({ server }: Context): CommandOptions {
  return { env: { ETCDCTL_ENDPOINTS: server.endpoints[0] } };
}

/** Runs `kvorum` or etcdctl, and resolves with its output. */
function control(context: Context, args: readonly string[], input?: string): Promise<string> {
  return readOutput(...toCommandLine(context, args), { ...toEnvironment(context), input });
}

function countMatches(text: string, part: string): number {
  return text.split(part).length - 1;
}

/** Returns a scenario that prints all keys. The output has `marker` once for each. */
function printKeys(args: readonly string[], marker: string): Feature['run'] {
  return async context => {
    assert.equal(countMatches(await context.measure(() => control(context, args)), marker), context.size);
  };
}

/** Returns a scenario that runs a command N times. */
function runRepeatedly(args: readonly string[], expected: RegExp, input?: string): Feature['run'] {
  return context =>
    context.measure(() =>
      repeat(context.size, 1, async () => assert.match(await control(context, args, input), expected)),
    );
}

/** Saves a snapshot, and returns the function that runs a subcommand of `snapshot` on it. */
async function saveSnapshot(context: Context): Promise<(verb: string, ...flags: string[]) => Promise<string>> {
  const file = join(context.directory, 'snapshot.db');
  await control(context, ['snapshot', 'save', file]);
  const [program, ...rest] = context.server.programs.utility;
  return (verb, ...flags) => readOutput(program as string, [...rest, 'snapshot', verb, file, ...flags]);
}

/** Restarts a member behind a proxy that has accepted its peers' connections while it was down, and holds them open. */
async function restartBehindProxy({ size, keys, server, measure }: Context): Promise<void> {
  const cleanups: (() => unknown)[] = [];
  const test = { after: (cleanup: () => unknown) => void cleanups.push(cleanup), signal: new AbortController().signal };
  const members = await MemberProcesses.create(test as TestContext, server.memberProgram);
  const port = members.sparePorts[1] as number;
  const flagsOf = (at: number): string[] => (at === 1 ? [`--listen-peer-urls=http://127.0.0.1:${port}`] : []);
  let isHolding = false;
  let heldConnections = 0;
  const proxy = createServer(socket => {
    cleanups.push(() => socket.destroy());
    if (!isHolding) return void pipeline(socket, createConnection(port, '127.0.0.1'), socket, () => {});
    socket.on('error', () => {});
    heldConnections += 1;
  });
  try {
    await once(proxy.listen(Number(new URL(members.peerUrls[1] as string).port), '127.0.0.1'), 'listening');
    await members.startAll([0, 1, 2], flagsOf);
    await members.call(0, client => keys.fill(client, size));
    isHolding = true;
    await members.end([1], 'SIGKILL');
    await eventually(() => heldConnections > 0);
    await members.call(0, countKeys);
    isHolding = false;
    await measure(async () => {
      await members.startAll([1], flagsOf);
      assert.equal(await members.call(1, countKeys), size);
      // The CPU time of a process counts once it has ended.
      await members.end([1], 'SIGKILL');
    });
  } finally {
    for (const cleanup of cleanups) await cleanup();
    proxy.close();
  }
}

const GET = ['get', '--prefix', PREFIX];

export const COMMANDS: Section = {
  title: 'commands',
  features: [
    {
      ...COMMAND,
      name: 'start a script that only loads node:http2, N times',
      size: 10,
      isKvorumOnly: true,
      run: ({ size, measure }) =>
        measure(() => repeat(size, 1, () => readOutput(process.execPath, ['-e', 'require("node:http2")']))),
    },
    { ...COMMAND, name: 'start get, N times', size: 10, run: runRepeatedly(['get', 'key'], /^key\n/) },
    {
      ...COMMAND,
      name: 'start txn, N times',
      size: 10,
      run: runRepeatedly(['txn'], /^SUCCESS\n/, `\nput ${PREFIX}key value\n\n\n`),
    },
    { ...STORE, name: 'get --prefix, N keys', run: printKeys(GET, PREFIX) },
    { ...STORE, name: 'get --prefix -w json, N keys', run: printKeys([...GET, '-w', 'json'], '"key"') },
    { ...STORE, name: 'get --prefix -w fields, N keys', run: printKeys([...GET, '-w', 'fields'], '"Key"') },
    { ...STORE, name: 'export N keys', isKvorumOnly: true, run: printKeys(['export', PREFIX], PREFIX) },
    {
      ...STORE,
      name: 'snapshot save, N keys',
      async run(context) {
        const file = join(context.directory, 'snapshot.db');
        // etcd's snapshot includes the free pages of its file.
        await context.client.defragment();
        await context.measure(() => control(context, ['snapshot', 'save', file]));
        assert.ok(statSync(file).size > context.size * context.keys.value.length);
      },
    },
    {
      ...STORE,
      name: 'snapshot status, N keys',
      async run(context) {
        const snapshot = await saveSnapshot(context);
        assert.ok(JSON.parse(await context.measure(() => snapshot('status', '-w', 'json'))).totalKey >= context.size);
      },
    },
    {
      ...STORE,
      name: 'snapshot restore, N keys',
      async run(context) {
        const snapshot = await saveSnapshot(context);
        const dataDir = join(context.directory, 'restored');
        // etcdutl restores one member.
        const members = context.server.kind === 'etcd' ? [] : ['--members=1'];
        await context.measure(() => snapshot('restore', `--data-dir=${dataDir}`, ...members));
        const sizes = readdirSync(dataDir, { recursive: true }).map(name => statSync(join(dataDir, `${name}`)).size);
        assert.ok(Math.max(...sizes) > context.size * context.keys.value.length);
      },
    },
    {
      ...KEY_FILE,
      name: 'import N keys',
      async run(context) {
        const file = context.keys.toKeyFile(context.size);
        await context.measure(() => control(context, ['import', '-'], file));
        assert.equal(await countKeys(context.client), context.size);
      },
    },
    {
      ...COMMAND,
      name: 'watch N old events',
      size: 20_000,
      async run(context) {
        const { size, keys, client, measure } = context;
        const args = ['watch', '--prefix', PREFIX, `--rev=${await readRevision(client)}`];
        await keys.fill(client, size);
        await client.put(`${PREFIX}last`, 'last value');
        const { stdout } = await measure(async () => {
          const watch = startCommand(undefined, ...toCommandLine(context, args), toEnvironment(context));
          await watch.waitFor('the last event', () => watch.stdout.endsWith('last value\n'));
          return watch.stop();
        });
        assert.equal(countMatches(stdout, 'PUT\n'), size + 1);
      },
    },
    {
      ...COMMAND,
      name: 'lease list, N leases',
      size: 3_000,
      async run(context) {
        await grantLeases(context.client, context.size);
        assert.equal(
          countMatches(await context.measure(() => control(context, ['lease', 'list'])), '\n'),
          context.size + 1,
        );
      },
    },
    {
      ...COMMAND,
      name: 'restart a member with N keys behind a proxy',
      size: 10_000,
      run: restartBehindProxy,
    },
  ],
};
