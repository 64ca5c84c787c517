/** The HTTP servers with real peers: the tools of nghttp2 as clients, and etcd for comparison. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { text } from 'node:stream/consumers';
import { describe, it, test } from 'node:test';
import { Attacker, prefixed } from '../host/abuse/attacker.js';
import { readOutput } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { encodeMessage } from '../support/messages.js';

import { requirePeer } from '../support/peers.js';
import { startSubjects } from '../support/subject.js';
import { Fixture } from './listener-fixture.js';

const cookieOf = (bytes: number): string => `session=${'x'.repeat(bytes)}`;

async function statusOverHttp1(endpoint: string, cookie: string): Promise<number | undefined> {
  const request = get(`http://${endpoint}/version`, { headers: { cookie }, agent: false });
  request.on('error', () => undefined); // the server closes while the head is still being sent
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  await text(response).catch(() => undefined);
  return response.statusCode;
}

/** Returns the gRPC status of a Range call. */
async function statusOverHttp2(endpoint: string, cookie: string): Promise<unknown> {
  const session = connect(`http://${endpoint}`, { maxSendHeaderBlockLength: 2 ** 21 });
  const fields = { ':method': 'POST', ':path': '/etcdserverpb.KV/Range', 'content-type': 'application/grpc' };
  const stream = session.request({ ...fields, te: 'trailers', cookie });
  const trailers = once(stream, 'trailers') as Promise<[IncomingHttpHeaders]>;
  stream.end(prefixed(encodeMessage('RangeRequest', { key: Buffer.from('k') })));
  stream.resume();
  const status = (await trailers)[0]['grpc-status'];
  session.close();
  return status;
}

test('request heads of up to 1 MB are accepted, as in etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const subjects = await startSubjects(['etcd', 'kvorum'], { members: 1 });
  t.after(() => Promise.all(subjects.map(subject => subject.stop())));
  for (const { name, endpoints } of subjects) {
    const endpoint = endpoints[0] as string;
    assert.equal(await statusOverHttp1(endpoint, cookieOf(20_000)), 200, name);
    assert.equal(await statusOverHttp1(endpoint, cookieOf(1_000_000)), 200, name);
    assert.equal(await statusOverHttp1(endpoint, cookieOf(1_100_000)), 431, name);
    assert.equal(await statusOverHttp2(endpoint, cookieOf(20_000)), '0', name);
    assert.equal(await statusOverHttp2(endpoint, cookieOf(1_000_000)), '0', name);
  }
});

test('a connection with an unknown protocol is closed without a response, as in etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const subjects = await startSubjects(['etcd', 'kvorum'], { members: 1 });
  t.after(() => Promise.all(subjects.map(subject => subject.stop())));
  for (const input of ['INVALID CONNECTION PREFACE\r\n\r\n', 'GET /version HTTP/2.0\r\n\r\n']) {
    for (const { name, endpoints } of subjects) {
      const client = await Attacker.connect(endpoints[0] as string);
      client.write(input);
      assert.equal(await client.end(), 'nothing, closed', `${name}: ${JSON.stringify(input)}`);
    }
  }
});

describe('nghttp2 tools', () => {
  it('h2load: every request succeeds', async t => {
    const command = requirePeer(t, 'h2load');
    if (command === undefined) return;
    const fixture = await Fixture.start(t);
    const stdout = await readOutput(command, [
      '-n3000',
      '-c10',
      '-m20',
      '-H:method: POST',
      `${fixture.origin}/zeros/100`,
    ]);
    assert.match(stdout, /3000 succeeded, 0 failed, 0 errored/);
  });

  it('h2load: narrow windows and a small header table', async t => {
    const command = requirePeer(t, 'h2load');
    if (command === undefined) return;
    const fixture = await Fixture.start(t);
    for (const options of [['-w10'], ['-W10'], ['--header-table-size=0'], ['--encoder-header-table-size=0']]) {
      const stdout = await readOutput(command, ['-n200', '-c2', '-m10', ...options, `${fixture.origin}/zeros/50000`]);
      assert.match(stdout, /200 succeeded, 0 failed, 0 errored/, options.join(' '));
    }
  });

  it('nghttp: many requests with padding, continuation and priorities', async t => {
    const command = requirePeer(t, 'nghttp');
    if (command === undefined) return;
    const fixture = await Fixture.start(t, { headerListBytesMax: 65_536, headerBlockBytesMax: 65_536 });
    const stdout = await readOutput(command, ['-nv', '-m5', '-b200', '--continuation', `${fixture.origin}/zeros/1000`]);
    assert.equal(stdout.match(/:status: 200/g)?.length, 5);
    assert.doesNotMatch(stdout, /recv RST_STREAM/);
  });
});
