/** What commands print on a terminal: tables, colors, escaped text, and the changes of a cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import type { Printer } from '../../src/cli/arguments.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { labCommand } from '../../src/cli/lab.js';
import { ChangeReporter } from '../../src/cli/terminal/events.js';
import { createPaint, formatTable } from '../../src/cli/terminal/style.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import type { HealthMember } from '../../src/lab/health.js';
import { openLab } from '../../src/lab/server.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

type Command = (args: readonly string[], print: Printer) => Promise<number>;

const onTerminal =
  (command: Command): Command =>
  (args, print) =>
    command(args, { ...print, isTerminal: true });

test('FORCE_COLOR, NO_COLOR and the kind of output decide on colors, in that order', () => {
  const cases: readonly (readonly [isTerminal: boolean, environment: NodeJS.ProcessEnv, hasColors: boolean])[] = [
    [true, {}, true],
    [false, {}, false],
    [true, { NO_COLOR: '1' }, false],
    [true, { NO_COLOR: '' }, true],
    [true, { TERM: 'dumb' }, false],
    [true, { FORCE_COLOR: '0' }, false],
    [false, { FORCE_COLOR: '1', NO_COLOR: '1' }, true],
  ];
  for (const [isTerminal, environment, hasColors] of cases) {
    assert.equal(createPaint(isTerminal, environment)('red', 'a') !== 'a', hasColors, JSON.stringify(environment));
  }
});

test('a table is aligned with colors and with escaped text', () => {
  const rows = [
    [{ text: 'a\nb', color: 'red' } as const, 7, 'x'],
    ['\u202e', 1234, ''],
  ];
  const lines = formatTable(['key', 'n', 'rest'], rows, createPaint(true, {})).map(stripVTControlCharacters);
  assert.deepEqual(lines, ['KEY        N  REST', 'a\\nb       7  x', '\\u202e  1234  -']);
});

test("lab and get print readable, escaped text on a terminal, and a pipe gets JSON or the user's bytes", async t => {
  await using cluster = await Cluster.start({ members: 1, logLevel: 'silent' });
  const lab = await openLab(cluster);
  t.after(() => lab.close());
  const key = 'key\x1b]0;title\x07\x9b';
  const client = cluster.client();
  await client.put(key, 'plain text');
  await client.put(key, Uint8Array.of(0xff, 0x1b), { lease: await client.leaseGrant({ ttlSeconds: 600 }) });
  await client.watch({ prefix: key }).created;
  const run = async (command: Command, ...args: string[]) =>
    (await runSubcommand(command, ...args, '--lab', lab.url)).out;
  const show = async (...args: string[]) =>
    (await run(onTerminal(labCommand), ...args)).replaceAll(/\p{Cc}\[\d+m/gu, '');

  for (const query of ['keys', 'leases', 'watchers', 'log']) {
    const text = await show(query);
    assert.ok(text.includes('key\\x1b]0;title\\a\\u009b'), text);
    assert.doesNotMatch(text, /[^\P{Cc}\n]/u);
  }
  assert.match(await show('history', key), /^REVISION +VERSION +VALUE\n +3 +2 +\\xff\\x1b\n +2 +1 +plain text\n$/);
  assert.match(await show('state'), /^m1 .* leader .*^healthy: m1 leads/ms);
  assert.match(await show('log', '--limit', '1'), /^next page: --before=\d+$/m);
  assert.equal(JSON.parse(await show('leader', '--json')).leader, 'm1');
  assert.equal(JSON.parse(await run(labCommand, 'history', key)).revisions[0].value, '/xs=');

  const get = ['key', '--prefix', '--endpoints', cluster.endpoints[0] as string, ...ETCDCTL_TIMEOUT_FLAGS];
  assert.equal(
    (await runSubcommand(onTerminal(controlCommand('get')), ...get)).out,
    'key\\x1b]0;title\\a\\u009b\n\\xff\\x1b\n',
  );
  const piped = Buffer.concat([Buffer.from(`${key}\n`), Uint8Array.of(0xff, 0x1b, 0x0a)]);
  assert.deepEqual((await runSubcommand(controlCommand('get'), ...get)).bytes, piped);

  assert.match(await show('kill', 'leader'), /^killed m1 /);
  await assert.rejects(show('kill', 'leader'), { code: 'KVORUM_COMMAND_FAILED', message: /no leader/ });
});

test('members and elections are reported at once, and the health once it is stable', () => {
  const state = (leader: string | null, term: number, down = '') => ({
    members: ['m1', 'm2', 'm3'].map(
      (name): HealthMember =>
        name === down
          ? { name, state: 'down', role: null, term: 1, leader: null }
          : { name, state: 'running', role: name === leader ? 'leader' : 'follower', term, leader },
    ),
  });
  const reporter = new ChangeReporter(state('m1', 1), createPaint(false, {}));
  const repeat = (input: ReturnType<typeof state>) => Array.from({ length: 30 }, () => reporter.report(input)).flat();
  assert.deepEqual(repeat(state('m1', 1)), []);
  assert.deepEqual(reporter.report(state(null, 1, 'm1')), ['m1, the leader, is down']);
  assert.deepEqual(reporter.report(state('m2', 2, 'm1')), ['m2 was elected leader for term 2']);
  assert.deepEqual(repeat(state('m2', 2, 'm1')), ['degraded: m2 leads term 2, but m1 is down.']);
  assert.deepEqual(repeat(state('m2', 2)), ['m1 is running', 'healthy: m2 leads term 2.']);
});
