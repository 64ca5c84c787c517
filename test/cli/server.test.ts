/** Endpoint selection of the commands: the flag, the environment variable, or the default ports. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import * as grpc from '@grpc/grpc-js';
import { startCluster } from 'kvorum';
import { dashboardsCommand } from '../../src/cli/dashboards.js';
import { memberCommand } from '../../src/cli/member.js';
import { parseEndpoints } from '../../src/cli/server.js';
import { snapshotCommand } from '../../src/cli/snapshot.js';
import { StartError } from '../../src/host/start-error.js';
import { encode, type MessageInput } from '../../src/wire/schema.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';

/** Sets a variable for one test. */
function setVariable(context: TestContext, name: string, value: string): void {
  const previous = process.env[name];
  process.env[name] = value;
  context.after(() => {
    if (previous === undefined) delete process.env[name];
    else process.env[name] = previous;
  });
}

test('the endpoints come from the flag, then from the variable, then from the default', () => {
  assert.deepEqual(parseEndpoints('a:1,b:2', { ETCDCTL_ENDPOINTS: 'c:3' }, 'd:4'), ['a:1', 'b:2']);
  assert.deepEqual(parseEndpoints(undefined, { ETCDCTL_ENDPOINTS: 'c:3, e:5' }, 'd:4'), ['c:3', 'e:5']);
  assert.deepEqual(parseEndpoints(undefined, { ETCDCTL_ENDPOINTS: '' }, 'd:4'), ['d:4']);
  assert.deepEqual(parseEndpoints(undefined, {}, 'd:4'), ['d:4']);
});

test('member, snapshot save and dashboards use ETCDCTL_ENDPOINTS', async context => {
  const path = temporaryDirectory(context);
  await using cluster = await startCluster({ members: 1, token: 'the-one-that-is-meant', logLevel: 'silent' });
  const [url] = cluster.endpoints;
  // The second endpoint is unreachable. Every command must accept the list of all endpoints.
  setVariable(context, 'ETCDCTL_ENDPOINTS', `${url},127.0.0.1:1`);
  const { out } = await runSubcommand(memberCommand, 'list');
  assert.ok(out.includes(url as string), out);
  assert.equal((await runSubcommand(snapshotCommand, 'save', join(path, 'saved.db'))).code, 0);
  assert.equal((await runSubcommand(dashboardsCommand, '--out', path)).code, 0);
  assert.deepEqual(targetsIn(path), [new URL(url as string).host]);
});

test('dashboards waits for a cluster that is slow to list all its members', async context => {
  const path = temporaryDirectory(context);
  const member = (id: number, clientURLs: string[]) => ({
    ID: id,
    name: clientURLs.length > 0 ? `m${id}` : '',
    clientURLs,
  });
  const responses: MessageInput<'etcdserverpb.MemberListResponse'>['members'][] = [
    [member(1, ['http://a:1']), member(2, []), member(3, [])],
    [member(1, ['http://a:1']), member(2, ['http://b:2']), member(3, ['http://c:3'])],
  ];
  const endpoint = await startFakeCluster(context, async () => {
    // Respond later than the connection timeout.
    await new Promise(resolve => setTimeout(resolve, 2_500));
    return responses.shift();
  });
  assert.equal((await runSubcommand(dashboardsCommand, '--out', path, '--endpoints', endpoint)).code, 0);
  assert.deepEqual(targetsIn(path), ['a:1', 'b:2', 'c:3']);
});

test('dashboards writes nothing if the cluster rejects the member list request', async context => {
  const endpoint = await startFakeCluster(context, () => Promise.reject(new Error('not now')));
  await assert.rejects(
    runSubcommand(dashboardsCommand, '--out', '/nowhere', '--endpoints', endpoint),
    (error: Error) => error instanceof StartError && /^cannot list the members \(not now\)/.test(error.message),
  );
});

function targetsIn(directory: string): string[] {
  const text = readFileSync(join(directory, 'prometheus', 'targets.json'), 'utf8');
  return (JSON.parse(text) as { targets: string[] }[]).flatMap(({ targets }) => targets);
}

type Members = MessageInput<'etcdserverpb.MemberListResponse'>['members'];

/** Starts a server that implements only MemberList, and returns its endpoint. */
async function startFakeCluster(context: TestContext, members: () => Promise<Members>): Promise<string> {
  const server = new grpc.Server();
  const identity = (bytes: Buffer): Buffer => bytes;
  const form = {
    requestStream: false,
    responseStream: false,
    requestSerialize: identity,
    requestDeserialize: identity,
  };
  const method = { path: '/etcdserverpb.Cluster/MemberList', ...form };
  const respond = (_: unknown, reply: grpc.sendUnaryData<Buffer>): void => {
    members().then(
      list => reply(null, Buffer.from(encode('etcdserverpb.MemberListResponse', { members: list ?? [] }))),
      (error: Error) => reply({ code: grpc.status.PERMISSION_DENIED, details: error.message }),
    );
  };
  server.addService(
    { MemberList: { ...method, responseSerialize: identity, responseDeserialize: identity } },
    { MemberList: respond },
  );
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', grpc.ServerCredentials.createInsecure());
  context.after(() => server.forceShutdown());
  return `127.0.0.1:${port}`;
}
