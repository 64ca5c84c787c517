/** `kvorum get` and etcdctl get the same generated endpoints and proxy variables. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, createConnection } from 'node:net';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand, runKvorum } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';

const CASES = 20;
const PATIENT = ['--dial-timeout=60s', '--command-timeout=60s'];

test('the client takes the same route as etcdctl', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const prng = new Prng(singleSeed(t));
  const pick = (...choices: string[]): string => choices[prng.nextBelow(choices.length)]!;
  const { port } = new URL((await startTestCluster(t, { members: 1 })).endpoints[0]!);
  let tunnels = 0;
  const proxy = createServer().on('connect', (_request, near) => {
    tunnels += 1;
    const far = createConnection(Number(port), '127.0.0.1');
    for (const socket of [near, far]) socket.on('error', () => {});
    near.on('close', () => far.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
    near.pipe(far).pipe(near);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void proxy.close());
  const proxyAddress = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const unset = Object.fromEntries(
    Object.keys(process.env)
      .filter(name => /_proxy$/i.test(name))
      .map(name => [name, '']),
  );
  const routeOf = async (run: () => Promise<{ readonly code: number | null; readonly stderr: string }>) => {
    tunnels = 0;
    const { code, stderr } = await run();
    assert.equal(code, 0, stderr);
    return tunnels > 0 ? 'proxy' : 'direct';
  };

  const routes = requireEvents(t, ['direct'], ['proxy']);
  for (let count = 0; count < CASES; count++) {
    // 0.0.0.0 is this machine, but not a loopback address.
    const host = pick('0.0.0.0', '0.0.0.0', '0.0.0.0', '127.0.0.1', 'localhost');
    const scheme = pick('', 'http://', 'HTTP://', 'http://user@');
    const endpoints = `${scheme}${host}:${pick('', '0')}${port}${scheme && pick('', '/', '/v3?a')}`;
    const entry = () =>
      pick('', '0.0.0.0', `0.0.0.0:${port}`, '0.0.0.0:1', '0.0.0.0/8', '1.0.0.0/8', '.0', 'a.test', '::/0');
    const env = {
      ...unset,
      [pick('HTTPS_PROXY', 'https_proxy', 'https_proxy', 'HTTP_PROXY')]: pick('', 'http://') + proxyAddress,
      NO_PROXY: pick('', entry()),
      no_proxy: `${entry()}${pick(',', ', ')}${entry()}`,
    };
    const args = ['get', 'k', `--endpoints=${endpoints}`];
    const expected = await routeOf(() => runCommand(etcd.control, [...args, ...PATIENT], { env }));
    routes.count(expected);
    // After a stray comma, etcdctl dials the empty endpoint in some runs, so only kvorum gets one.
    const ownArgs = args.with(-1, args.at(-1) + pick('', ','));
    assert.equal(await routeOf(() => runKvorum(ownArgs, { env })), expected, JSON.stringify({ endpoints, ...env }));
  }
});
