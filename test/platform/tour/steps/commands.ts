/** Steps for the commands `kvorum` and `kvorum-etcd`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { eventually } from '../../../support/wait.js';
import { freeUrls, get, kvorum, put, startCommand, startServer, TIMEOUT_FLAGS, waitUntilReady } from '../kvorum.js';
import { RUN_ARGS } from '../processes.js';

export const COMMAND_STEPS = {
  async 'start-restart'() {
    const flags = ['--data-dir', 'd a t ä'];
    const first = await startServer(flags);
    await put(first.endpoints[0], 'before stop', 'kept');
    assert.match(await kvorum(['start', '--port', '0', ...flags], 1), /is in use by/);
    await first.server.stop();

    const second = await startServer(flags);
    assert.equal(await get(second.endpoints[2], 'before stop'), 'kept');
    await put(second.endpoints[0], 'before kill', 'kept');
    await second.server.stop('SIGKILL');

    const third = await startServer(flags);
    assert.equal(await get(third.endpoints[1], 'before kill'), 'kept');
    await third.server.stop();
  },

  async 'start-ephemeral'() {
    const { server, endpoints } = await startServer(['--ephemeral']);
    await put(endpoints[0], 'greeting', 'hello');
    assert.match(await kvorum(['get', 'greeting', ...TIMEOUT_FLAGS, '--endpoints', endpoints[1]]), /hello/);
    await server.stop();
    assert.doesNotMatch(server.output, /cannot be locked|^\s+at /m);
  },

  async exec() {
    writeFileSync('job.mjs', 'console.log(process.env.KVORUM_ENDPOINTS); process.exitCode = 7;');
    assert.match(await kvorum(['exec', '--', process.execPath, ...RUN_ARGS, 'job.mjs'], 7), /http:\/\/127/);
  },

  /** The reader of YAML loads on demand, and the file is as PowerShell writes it. */
  async 'initial-keys'() {
    writeFileSync('keys.yaml', '\ufeffgreeting: héllo\r\n', 'utf16le');
    const { server, endpoints } = await startServer(['--data-dir', 'with keys', '--initial-keys', 'keys.yaml']);
    assert.equal(await get(endpoints[0], 'greeting'), Buffer.from('héllo').toString('latin1'));
    await server.stop();
  },

  /** The setup and the probe run in the system's shell, and the service behind a script. */
  async drill() {
    writeFileSync(
      'service.mjs',
      `import { connect } from 'kvorum/client';
      await connect({ endpoints: process.env.KVORUM_ENDPOINTS.split(',') }).mirror({ prefix: 'config/' });`,
    );
    const flags = [
      '--members',
      '1',
      '--incident',
      'compact-watches',
      '--setup',
      'echo done> setup.txt',
      '--probe',
      'exit 0',
    ];
    assert.match(await kvorum(['drill', ...flags, '--', ...wrapScript('service.mjs')]), /^compact-watches +recovered/m);
    assert.match(readFileSync('setup.txt', 'utf8'), /done/);
  },

  /** On Windows, npm is a batch file. */
  async 'exec-npm'() {
    assert.match(await kvorum(['exec', '--members', '1', '--', 'npm', '--version']), /^\d+\.\d+/m);
  },

  /** If `kvorum exec` is killed, its command and its data go too. With signals, the command gets time to clean up. */
  async 'exec-killed'() {
    const listener = createServer().listen(0, '127.0.0.1');
    await once(listener, 'listening');
    writeFileSync(
      'job.mjs',
      `import { connect } from 'node:net';
      process.on('SIGTERM', () => setTimeout(() => socket.end('cleaned up', () => process.exit()), 100));
      const socket = connect(${(listener.address() as AddressInfo).port}, '127.0.0.1');`,
    );
    const exec = startCommand('kvorum', ['exec', '--members', '1', '--', ...wrapScript('job.mjs')]);
    const [socket] = (await once(listener, 'connection')) as [Socket];
    listener.close();
    let received = '';
    socket.on('data', chunk => (received += chunk)).on('error', () => {});
    await Promise.all([new Promise(done => socket.once('close', done)), exec.stop('SIGKILL')]);
    if (process.platform !== 'win32') assert.equal(received, 'cleaned up');
    await eventually(
      () => readdirSync(tmpdir()),
      names => !names.some(name => /^kvorum-\d/.test(name)),
    );
  },

  /** If `dashboards --up` is killed, the children of its programs go too, and so do its files. */
  async 'dashboards-killed'() {
    const listener = createServer().listen(0, '127.0.0.1');
    await once(listener, 'listening');
    const { port } = listener.address() as AddressInfo;
    writeFileSync('plugin.mjs', `import { connect } from 'node:net'; connect(${port}, '127.0.0.1');`);
    const { server, endpoints } = await startServer(['--data-dir', 'data']);
    const env = installFakeDocker([process.execPath, ...RUN_ARGS, resolve('plugin.mjs')]);
    const up = startCommand('kvorum', ['dashboards', '--up', '--runtime', 'docker', '--endpoints', endpoints[0]], {
      env,
    });
    const [socket] = (await Promise.race([once(listener, 'connection'), up.finish()])) as [Socket];
    listener.close();
    socket.on('error', () => {}).resume();
    await up.stop('SIGKILL');
    await eventually(() => socket.closed);
    await eventually(
      () => readdirSync(tmpdir()),
      names => !names.some(name => name.includes('dashboards-')),
    );
    await server.stop();
  },

  /** No shell interprets the arguments, even if the command is a batch file. */
  async 'exec-arguments'() {
    writeFileSync('print.mjs', 'console.log(JSON.stringify(process.argv.slice(2)));');
    const args = ['a b', '', 'a&b|c', '>file', '!PATH!', '$PATH', '^', 'say "hi"', 'C:\\my dir\\', '(ä)', '*'];
    // Unlike that of Windows, Wine's cmd.exe expands the result of an expansion again, which no escape survives.
    if (process.env.WINEPREFIX === undefined) args.push('%PATH%', '50%');
    const output = await kvorum(['exec', '--members', '1', '--', ...wrapScript('print.mjs'), ...args]);
    assert.deepEqual(JSON.parse(/^\[.*/m.exec(output)?.[0] ?? output), args);
  },

  async 'exec-unknown'() {
    assert.match(await kvorum(['exec', '--members', '1', '--', 'no-such-command'], 127), /command not found/);
  },

  /** The pool ends with its input, although a cluster is lent, and its data go too. */
  async pool() {
    assert.match(await kvorum(['fixture', 'go']), /^package kvorumtest$/m);
    const pool = startCommand('kvorum', ['pool'], { stdio: 'pipe' });
    const [, token, address] = await pool.waitForOutput(/^http:\/\/lab:(\S+)@(\S+)\s/m);
    const request = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: '{"members":1}' };
    const reader = (await fetch(`http://${address}/clusters`, request)).body?.getReader();
    reader?.closed.catch(() => {});
    const { endpoints } = JSON.parse(new TextDecoder().decode((await reader?.read())?.value));
    await put(endpoints[0], 'greeting', 'hello');
    pool.endInput();
    await pool.finish();
    await eventually(
      () => readdirSync(tmpdir()),
      names => !names.some(name => /^kvorum-\d/.test(name)),
    );
  },

  /** `stop` finds its processes by their locks, and leaves no temporary data. */
  async stop() {
    const servers = [await startServer(['--data-dir', 'data']), await startServer(['--ephemeral'])];
    assert.match(await kvorum(['stop', '--data-dir', 'data']), /^stopped/m);
    assert.match(await kvorum(['stop', '--data-dir', 'data']), /--ephemeral/);
    assert.match(await kvorum(['stop', '--ephemeral']), /^stopped 1/m);
    await Promise.all(servers.map(({ server }) => server.ended));
    assert.deepEqual(
      readdirSync(tmpdir()).filter(name => name.startsWith('kvorum-')),
      [],
    );
  },

  async lab() {
    const { server } = await startServer(['--ephemeral', '--lab']);
    const [, lab = ''] = await server.waitForOutput(/KVORUM_LAB=(\S+)\s/);
    await kvorum(['lab', 'kill', 'm2', '--lab', lab]);
    assert.match(await kvorum(['lab', 'leader', '--lab', lab]), /m[13]/);
    assert.match(await (await fetch(new URL(lab).origin)).text(), /<html/);
    await server.stop();
  },

  async 'as-etcd'() {
    const [url = '', peerUrl = ''] = await freeUrls(2);
    const server = startCommand('kvorum-etcd', etcdFlags('s1', url, peerUrl));
    await waitUntilReady(server);
    await put(url, 'greeting', 'hello');
    await server.stop();
  },

  async 'as-three-etcds'() {
    const urls = await freeUrls(6);
    const members = ['a', 'b', 'c'].map((name, at) => ({ name, url: urls[at]!, peerUrl: urls[at + 3]! }));
    const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    const servers = members.map(({ name, url, peerUrl }) =>
      startCommand('kvorum-etcd', [...etcdFlags(name, url, peerUrl), '--initial-cluster', initialCluster]),
    );
    await Promise.all(servers.map(waitUntilReady));
    await put(urls[0]!, 'greeting', 'hello');
    assert.equal(await get(urls[2]!, 'greeting'), 'hello');
    await Promise.all(servers.map(server => server.stop()));
  },

  /** A benchmark that is killed leaves no files, which on Windows also shows that its cluster has ended. */
  async bench() {
    await kvorum(['bench', 'put', '--clients', '10', '--seconds', '1', '--warmup', '0']);
    const killed = startCommand('kvorum', ['bench', 'put', '--rate', '5', '--seconds', '600']);
    const list = () => readdirSync(tmpdir()).filter(name => name.startsWith('kvorum-bench-'));
    await eventually(list, names => names.some(name => existsSync(join(tmpdir(), name, 'data', '.kvorum-running'))));
    await killed.stop('SIGKILL');
    await eventually(list, names => names.length === 0);
  },

  /** A script runs in a process of its own, which must start, print and end. */
  async 'bench-script'() {
    const source = [
      "import { writeFileSync } from 'node:fs';",
      "export default ({ client, step }) => step('put', () => client.put('a', 'b')).then(() => console.log('put'));",
      "export const teardown = () => writeFileSync('torn down', '');",
    ];
    writeFileSync('l o a d.mjs', source.join('\r\n'));
    await kvorum(['bench', '--script', 'l o a d.mjs', '--members', '1', '--total', '5', '--json', 'script.json']);
    const { script } = JSON.parse(readFileSync('script.json', 'utf8')).outcomes[0];
    assert.deepEqual([script.steps[0].calls, script.work.methods, existsSync('torn down')], [5, { Put: 1 }, true]);
  },
};

/** Returns a command that runs a script. On Windows it is a batch file, so the script is a grandchild. */
function wrapScript(script: string): string[] {
  const command = [process.execPath, ...RUN_ARGS, script];
  if (process.platform !== 'win32') return command;
  writeFileSync('run it.cmd', `@"${command.join('" "')}" %*\r\n`);
  return ['run it'];
}

/** Installs a `docker` whose `compose create` runs `command` as its child. Returns the variables that select it. */
function installFakeDocker([program, ...args]: readonly string[]): NodeJS.ProcessEnv {
  const [bin, script] = [resolve('bin'), resolve('docker.cjs')];
  mkdirSync(bin);
  writeFileSync(
    script,
    `if (process.platform !== 'win32' || process.execPath.endsWith('docker.exe')) {
      if (process.argv.includes('create')) {
        // On Windows, Node.js terminates its children when it exits, except for detached ones.
        const options = { stdio: 'ignore', detached: process.platform === 'win32' };
        const env = { ...process.env, NODE_OPTIONS: '' };
        require('node:child_process').spawn(...${JSON.stringify([program, args])}, { ...options, env });
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      }
      require('node:fs').writeSync(1, '{}');
      process.exit();
    }`,
  );
  if (process.platform !== 'win32') {
    const command = [process.execPath, ...RUN_ARGS, script].join("' '");
    writeFileSync(join(bin, 'docker'), `#!/bin/sh\nexec '${command}' "$@"\n`, { mode: 0o755 });
    return { ...process.env, PATH: bin };
  }
  // Only an .exe counts as a program, so the script is a preload of a copy of Node.js.
  copyFileSync(process.execPath, join(bin, 'docker.exe'));
  const preload = `${process.env.NODE_OPTIONS ?? ''} --require ${JSON.stringify(script)}`;
  return { ...process.env, PATH: bin, NODE_OPTIONS: preload };
}

function etcdFlags(name: string, url: string, peerUrl: string): string[] {
  return [
    `--name=${name}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
}
