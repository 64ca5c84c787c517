/**
 * More connections than the file descriptor limit allows. Every listener rejects connections above its share, so that
 * the members can always open their files and existing clients stay connected.
 *
 *     ulimit -n 256 -> 150 for the members, 17 for each of three endpoints and three metrics listeners
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect as connectTcp, type Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { KVORUM, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { READY_MESSAGE, type ReadyLine, startServer } from '../../support/server.js';
import { NO_ELECTIONS_FLAGS } from '../../support/timeouts.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';

const FILES_MAX = 256;
const CONNECTIONS_PER_PORT = 60;

/** In the child process: open many connections to every port and hold them until exit. */
if (process.argv[2] === 'knock') {
  const [metricsPort, ...ports] = process.argv.slice(3).map(Number) as [number, ...number[]];
  const sockets = new Set<Socket>();
  const open = (port: number): Socket => {
    const socket = connectTcp(port, '127.0.0.1');
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.resume();
    return socket.once('close', () => sockets.delete(socket));
  };
  const silent = Array.from({ length: CONNECTIONS_PER_PORT }, () => open(metricsPort));
  const settled = ports.flatMap(port =>
    Array.from({ length: CONNECTIONS_PER_PORT }, () => {
      const socket = open(port);
      socket.once('connect', () => socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'));
      // An accepted connection receives data; a rejected one is closed.
      return new Promise(resolve => socket.once('data', resolve).once('close', resolve));
    }),
  );
  await eventually(
    () => silent.filter(socket => !socket.destroyed).length,
    count => count <= CONNECTIONS_PER_PORT / 2,
  );
  await Promise.all(settled);
  console.log(`held ${sockets.size}`);
} else {
  test('a flood of connections uses no files of the members and does not affect earlier clients', flood);
  test('the start fails if the file descriptor limit leaves none for clients', tooFew);
}

async function start(t: TestContext, data: string, metricsPorts: readonly number[], limit = FILES_MAX) {
  const shell = ['-c', `ulimit -n ${limit}; exec "$0" "$@"`, process.execPath, KVORUM];
  const urls = Array.from({ length: 3 }, () => 'http://127.0.0.1:0').join(',');
  const flags = ['--data-dir', data, '--listen-client-urls', urls, ...NO_ELECTIONS_FLAGS];
  const metrics = ['--listen-metrics-urls', metricsPorts.map(port => `http://127.0.0.1:${port}`).join(',')];
  const command = await startServer(t, '/bin/sh', [...shell, ...flags, ...metrics], READY_MESSAGE);
  const { members } = JSON.parse(await command.waitForLine(READY_MESSAGE)) as ReadyLine;
  return { command, ports: members.map(({ endpoint }) => Number(new URL(endpoint).port)) };
}

async function flood(t: TestContext): Promise<void> {
  const data = join(temporaryDirectory(t), 'data');
  const metricsPorts = await freePorts(3);
  const [metricsPort] = metricsPorts;
  const server = await start(t, data, metricsPorts);

  const endpoints = server.ports.map(port => `127.0.0.1:${port}`);
  const good = connect({ endpoints: [endpoints[0] as string] });
  await good.put('before', '1');
  const control = await GrpcClient.connect(endpoints[0] as string);

  const ports = [metricsPort, ...server.ports].map(String);
  const child = startCommand(t, process.execPath, [import.meta.filename, 'knock', ...ports]);
  const held = Number((await child.waitForLine('held', 'stdout')).split(' ')[1]);
  assert.ok(held >= 4 * 12 && held <= FILES_MAX - 150, `${held} of ${4 * CONNECTIONS_PER_PORT} were accepted`);
  assert.ok(readdirSync(`/proc/${server.command.pid}/fd`).length <= FILES_MAX - 40, 'files are left');
  // The endpoint is full, so a new connection is closed immediately.
  await once(connectTcp(server.ports[1] as number, '127.0.0.1').resume(), 'close');
  assert.match(await server.command.waitForLine('dropped a connection'), /ulimit -n/);

  // These operations open files: WAL segments, a defragmented store, a snapshot.
  const value = 'v'.repeat(500_000);
  for (let count = 0; count < 30; count += 1) await good.put(`key-${count}`, value);
  const { grpcStatus } = await control.unary('/etcdserverpb.Maintenance/Defragment', new Uint8Array());
  assert.equal(grpcStatus, 0);
  let bytes = 0;
  for await (const { bytes: chunk } of good.snapshot()) bytes += chunk.length;
  assert.ok(bytes > 15_000_000);

  await child.stop();
  const late = connect({ endpoints });
  assert.ok(await eventuallyResolves(() => late.get('key-29')));
  assert.equal((await fetch(`http://127.0.0.1:${metricsPort}/health`)).status, 200);
  good.close();
  control.close();
  late.close();
  await server.command.stop();

  const again = await start(t, data, metricsPorts);

  const reader = connect({ endpoints: again.ports.map(port => `127.0.0.1:${port}`) });
  assert.equal((await reader.getAll({ prefix: 'key-' }, { countOnly: true })).count, 30);
  reader.close();
}

async function tooFew(t: TestContext): Promise<void> {
  const refused = start(t, join(temporaryDirectory(t), 'data'), [0, 0, 0], 120);
  await assert.rejects(refused, /file descriptor limit of this process is too low; please set higher: it is 120/);
}
