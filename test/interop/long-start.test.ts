/** The same flags and environment variables start etcd and kvorum, and etcdctl can reach each of them. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { runEtcdctl } from '../snapshot/etcd-fixture.js';
import { KVORUM } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { startServer } from '../support/server.js';

interface Program {
  readonly name: string;
  readonly program: string;
  readonly flags: readonly string[];
}

/** Starts each server with the same flags, and writes and reads a key at `endpointOf` with etcdctl. */
async function checkStartup(
  t: TestContext,
  flagsOf: (directory: string, port: number) => readonly string[],
  endpointOf: (directory: string, port: number) => string,
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const programs: Program[] = [
    { name: 'etcd', program: binaries.server, flags: [] },
    { name: 'kvorum', program: process.execPath, flags: [KVORUM, '--members', '1'] },
  ];
  for (const { name, program, flags } of programs) {
    const directory = temporaryDirectory(t);
    const [port = 0, peerPort] = await freePorts(2);
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    const peers = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl];
    const etcdOnly = ['--logger', 'zap', ...peers, '--initial-cluster', `default=${peerUrl}`];
    const all = [...flags, '--data-dir', join(directory, 'data'), ...flagsOf(directory, port)];
    const serverFlags = name === 'kvorum' ? all : [...all, ...etcdOnly];
    await startServer(t, program, serverFlags, /serving client traffic|ready to serve client requests/, {
      env: variables,
    });
    const etcdctl = (...args: string[]): Promise<string> =>
      runEtcdctl(binaries, ['--endpoints', endpointOf(directory, port), ...args]);
    assert.equal(await etcdctl('put', 'greeting', name), 'OK\n', name);
    assert.equal(await etcdctl('get', 'greeting'), `greeting\n${name}\n`, name);
  }
}

test("etcd and kvorum listen on a Unix socket with the flags of Kubernetes' tests", t =>
  checkStartup(
    t,
    directory => [
      '--listen-client-urls',
      `unix://${directory}/client.sock`,
      '--advertise-client-urls',
      'http://127.0.0.111:0',
    ],
    directory => `unix://${directory}/client.sock`,
  ));

test('etcd and kvorum treat localhost as 127.0.0.1 and ignore empty environment variables', t =>
  checkStartup(
    t,
    (_directory, port) => [
      '--listen-client-urls',
      `http://localhost:${port}`,
      '--advertise-client-urls',
      `http://localhost:${port}`,
    ],
    (_directory, port) => `127.0.0.1:${port}`,
    { ETCD_LOG_LEVEL: '', ETCD_SNAPSHOT_COUNT: '', ETCD_CERT_FILE: '' },
  ));
