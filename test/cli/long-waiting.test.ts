/** Commands that wait on a terminal, which Python's pty module provides. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { followersOf, startTestCluster } from '../support/cluster.js';
import { KVORUM, runKvorum, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requirePython } from '../support/peers.js';
import { needsLinux, temporaryDirectoryVariables } from '../support/platform.js';

function startOnTerminal(t: TestContext, python: string, line: string) {
  const cwd = temporaryDirectory(t);
  const args = ['-c', 'import pty, sys; pty.spawn(sys.argv[1:])', process.execPath, KVORUM, ...line.split(' ')];
  // When Python exits, its terminal closes and the command gets SIGHUP.
  return startCommand(t, python, args, { cwd, env: temporaryDirectoryVariables(cwd) });
}

/** Runs a command line, and resolves when it has said that it waits for `subject`. */
async function expectWait(t: TestContext, python: string, line: string, subject: string): Promise<void> {
  const terminal = startOnTerminal(t, python, line);
  await terminal.waitForLine(new RegExp(`kvorum: waiting for .*${subject}`), 'stdout');
  await terminal.stop();
}

test(
  'every command names a server that accepts but does not respond, only on a terminal',
  needsLinux('uses a pty'),
  async t => {
    const python = requirePython(t);
    if (python === undefined) return;
    const server = createServer(socket => socket.on('error', () => {}).resume());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const commands = [
      ...['get k', 'get k --stream', 'put k v', 'del k', 'watch k', 'lease list', 'lease keep-alive 1', 'lock l'],
      ...['compact 1', 'defrag', 'alarm list', 'member list', 'member add', 'member replace m1', 'status', 'reclaim'],
      ...['export', 'snapshot save file.db', 'trace', 'migrate --hosts a=127.0.0.1 --out out', 'dashboards --out out'],
    ];
    const lines = [
      ...commands.map(command => `${command} --endpoints ${address}`),
      `bench --target http://${address}`,
      `lab state --lab http://${address}/#token`,
      `start --members 1 --port 0 --from ${address}`,
      `exec --members 1 --from ${address} -- true`,
    ];
    const piped = runKvorum(['get', 'k', '--endpoints', address]);
    await Promise.all(lines.map(line => expectWait(t, python, line, address)));
    assert.match((await piped).stderr, /^Error: .*\n$/);
  },
);

test('commands name a member that is down, a held lock, and standard input', needsLinux('uses a pty'), async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const cluster = await startTestCluster(t, { dataDir: temporaryDirectory(t) });
  await cluster.client().lock('held');
  const [paused] = followersOf(cluster);
  await paused.pause();
  const cases = { reclaim: new URL(paused.endpoint).host, 'lock held': 'held', 'put k': 'input', txn: 'input' };
  await Promise.all(
    Object.entries(cases).map(([line, subject]) =>
      expectWait(t, python, `${line} --data-dir ${cluster.dataDir}`, subject),
    ),
  );
});

test(
  'a JSON log on a terminal has no other text while its member waits for a majority',
  needsLinux('uses a pty'),
  async t => {
    const python = requirePython(t);
    if (python === undefined) return;
    const [client, peer, absent] = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
    const line =
      `--name a --listen-client-urls ${client} --advertise-client-urls ${client} --listen-peer-urls ${peer} ` +
      `--initial-advertise-peer-urls ${peer} --initial-cluster a=${peer},b=${absent}`;
    const terminal = startOnTerminal(t, python, line);
    await terminal.waitForLine('failed to connect to a peer', 'stdout');
    // The member's report would be due before that of a command that starts later.
    await expectWait(t, python, `get k --endpoints ${client} --command-timeout 10m`, '');
    const lines = (await terminal.stop()).stdout.split('\n').slice(0, -1);
    for (const each of lines) assert.doesNotThrow(() => JSON.parse(each), each);
  },
);
