/**
 * Endpoint selection of the commands, and servers that are slow or unreachable. system-running-cluster.test.ts has the
 * running ones.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import * as grpc from '@grpc/grpc-js';
import { startCluster } from 'kvorum';
import { StartError } from '../../src/base/start-error.js';
import { parseEndpoints } from '../../src/cli/connect/server.js';
import { dashboardsCommand } from '../../src/cli/dashboards/command.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { encode, type MessageInput } from '../../src/wire/schema.js';
import { temporaryDirectory } from '../support/directory.js';
import { IMPOSSIBLE_PATH } from '../support/platform.js';
import { runSubcommand } from '../support/subcommand.js';

test('the endpoints come from the flag, then from the variable, then from the default', () => {
  assert.deepEqual(parseEndpoints('a:1,b:2', { ETCDCTL_ENDPOINTS: 'c:3' }, 'd:4'), ['a:1', 'b:2']);
  assert.deepEqual(parseEndpoints(undefined, { ETCDCTL_ENDPOINTS: 'c:3, e:5' }, 'd:4'), ['c:3', 'e:5']);
  assert.deepEqual(parseEndpoints(undefined, { ETCDCTL_ENDPOINTS: '' }, 'd:4'), ['d:4']);
  assert.deepEqual(parseEndpoints(undefined, {}, 'd:4'), ['d:4']);
});

test('dashboards writes nothing if the cluster rejects the member list request', async context => {
  const endpoint = await startFakeCluster(context, () => Promise.reject(new Error('not now')));
  await assert.rejects(
    runSubcommand(dashboardsCommand, '--out', '/nowhere', '--endpoints', endpoint),
    (error: Error) => error instanceof StartError && /^cannot list the members \(not now\)/.test(error.message),
  );
});

// Each of these tests waits for a timeout of the product, and uses almost no CPU time.
describe('with a slow or unreachable server', { concurrency: true }, () => {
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

  test('dashboards --out falls back to the given endpoints if no server listens', async t => {
    const out = temporaryDirectory(t);
    const [first, second] = (await freePorts(2)).map(port => `127.0.0.1:${port}`);
    const result = await runSubcommand(dashboardsCommand, '--out', out, `--endpoints=http://${first},${second}/`);
    assert.equal(result.error, `cannot list the members (found no running cluster); using ${first}, ${second}\n`);
    assert.deepEqual(JSON.parse(readFileSync(join(out, 'prometheus', 'targets.json'), 'utf8')), [
      { targets: [first], labels: { cluster: 'dev', member: 'm1' } },
      { targets: [second], labels: { cluster: 'dev', member: 'm2' } },
    ]);
    const unwritable = runSubcommand(dashboardsCommand, `--out=${IMPOSSIBLE_PATH}`, `--endpoints=${first}`);
    await assert.rejects(unwritable, { code: 'KVORUM_FILE_ACCESS' });
  });

  test('from rejects an unreachable server, an invalid endpoint, and a combination with fromSnapshot', async t => {
    const path = temporaryDirectory(t);
    const dataDir = join(path, 'data');
    const closed = await findClosedEndpoint();
    for (const [options, pattern] of [
      [{ from: `http://${closed}` }, /^cannot start from http:\/\/127\.0\.0\.1:\d+: no connection/],
      [{ from: 'no endpoint' }, /^cannot start from no endpoint: .*not an endpoint/],
      [{ from: closed, fromSnapshot: 'a.db' }, /drop one of fromSnapshot and from$/],
    ] as const) {
      await assert.rejects(startCluster({ dataDir, ...options, logLevel: 'silent' }), (error: StartError) => {
        assert.equal(error.name, 'StartError', error.stack);
        assert.match(error.message, pattern);
        return true;
      });
      assert.deepEqual(readdirSync(path), []);
    }
  });

  test('member list names the endpoint that it cannot reach', async () => {
    const endpoint = await findClosedEndpoint();
    const { code, error } = await runSubcommand(memberCommand, 'list', `--endpoints=${endpoint}`);
    assert.deepEqual([code, error.includes(`no connection to ${endpoint}`)], [1, true], error);
  });

  test('snapshot save names the endpoint that it cannot reach in one line, and writes nothing', async t => {
    const [directory, endpoint] = [temporaryDirectory(t), await findClosedEndpoint()];
    await assert.rejects(runSubcommand(snapshotCommand, 'save', join(directory, 'a.db'), '--endpoints', endpoint), {
      name: 'StartError',
      message: new RegExp(`^cannot save .*no connection to ${endpoint}.*$`),
    });
    assert.deepEqual(readdirSync(directory), []);
  });
});

async function findClosedEndpoint(): Promise<string> {
  return `127.0.0.1:${(await freePorts(1))[0]}`;
}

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
