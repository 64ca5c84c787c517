/**
 * The gateway over real HTTP/1 and HTTP/2 sockets with a fake service: what the client and the service receive for each
 * kind of call.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, type ClientRequest, type IncomingMessage, type RequestOptions, request } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { afterEach, describe, it } from 'node:test';
import { eventually, withDeadline } from '../../support/wait.js';
import { BLOB_BYTES, base64, type FixtureOptions, GatewayFixture } from './fixture.js';

interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

let fixture: GatewayFixture;
afterEach(() => fixture.close());

async function begin(options: FixtureOptions = {}): Promise<void> {
  fixture = await GatewayFixture.start(options);
}

/** Opens a request without ending its body. */
function open(path: string, options: RequestOptions = {}): ClientRequest {
  const made = request(`${fixture.origin}${path}`, { method: 'POST', agent: false, ...options });
  made.on('error', () => {}); // tests that cut connections see it as 'close'
  return made;
}

async function responseOf(made: ClientRequest): Promise<HttpResponse> {
  const [response] = (await once(made, 'response')) as [IncomingMessage];
  return { status: response.statusCode as number, headers: response.headers, body: await whole(response) };
}

async function whole(readable: AsyncIterable<unknown>): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of readable) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString();
}

/** A whole request over HTTP/1. */
function post(path: string, body: string | Uint8Array = '', options: RequestOptions = {}): Promise<HttpResponse> {
  const made = open(path, options);
  const reply = responseOf(made);
  made.end(body);
  return reply;
}

/** Sends a complete request over HTTP/2 with prior knowledge. */
async function post2(
  path: string,
  body: string | Uint8Array = '',
  fields: Record<string, string> = {},
): Promise<HttpResponse> {
  const session = connectHttp2(fixture.origin);
  try {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/json', ...fields });
    if (!stream.writableEnded) stream.end(body);
    const [headers] = (await once(stream, 'response')) as [Record<string, unknown>];
    return { status: headers[':status'] as number, headers, body: await whole(stream) };
  } finally {
    session.close();
  }
}

const TRANSPORTS = [
  { name: 'HTTP/1', send: post },
  { name: 'HTTP/2', send: (path: string, body?: string | Uint8Array) => post2(path, body) },
] as const;

for (const { name, send } of TRANSPORTS) {
  describe(`unary calls over ${name}`, () => {
    it('return the message and its headers', async () => {
      await begin();
      const { status, headers, body } = await send('/v3/kv/put', '{"key":"Zm9v","value":"YmFy"}');
      assert.equal(status, 200);
      assert.equal(body, '{"header":{"revision":"3"}}');
      assert.equal(headers['content-type'], 'application/json');
      assert.equal(headers['grpc-metadata-content-type'], 'application/grpc');
      assert.equal(headers['content-length'], String(body.length));
      assert.equal(headers['access-control-allow-origin'], undefined, 'no CORS unless asked for');
      assert.deepEqual(fixture.events, ['open', 'message', 'half-close'].slice(0, fixture.events.length));
      assert.equal(fixture.running, 0);
    });

    it('treat an empty body as the empty message and ignore data after the first object', async () => {
      await begin();
      assert.equal((await send('/v3/kv/put')).body, '{"header":{}}');
      assert.equal((await send('/v3/kv/put', ' \n ')).body, '{"header":{}}');
      assert.equal((await send('/v3/kv/put', '{"value":"YQ=="} garbage {')).body, '{"header":{"revision":"1"}}');
    });

    it('map every gRPC code to its HTTP status, in a body that clients of every release can read', async () => {
      await begin();
      const statuses = [499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];
      for (const [at, expected] of statuses.entries()) {
        const code = at + 1;
        const { status, body, headers } = await send('/v3/kv/range', `{"key":"${base64('wörds')}","limit":${code}}`);
        assert.equal(status, expected, `code ${code}`);
        assert.deepEqual(JSON.parse(body), { code, message: 'wörds' });
        assert.equal(headers['content-type'], 'application/json');
        assert.equal(headers['www-authenticate'], undefined);
      }
      const { headers } = await send('/v3/kv/range', `{"key":"${base64('no token')}","limit":16}`);
      assert.equal(headers['www-authenticate'], 'no token');
    });

    it('reject invalid JSON and unknown paths', async () => {
      await begin();
      const bad = await send('/v3/kv/put', '{"key":1}');
      assert.equal(bad.status, 400);
      assert.match((JSON.parse(bad.body) as { message: string }).message, /^proto: /);
      assert.equal((JSON.parse(bad.body) as { code: number }).code, 3);
      for (const body of ['{"key":', '[]', 'x']) {
        const { status, body: text } = await send('/v3/kv/put', body);
        assert.deepEqual([status, (JSON.parse(text) as { code: number }).code], [400, 3], body);
      }
      const missing = await send('/v3/kv/nope', '{}');
      assert.deepEqual([missing.status, JSON.parse(missing.body).message], [404, 'Not Found']);
      assert.equal((await send('/v3alpha/kv/put', '{}')).body, '404 page not found\n');
      assert.equal((await send('/v3beta/kv/put', '{}')).status, 200);
      assert.equal((await send('/', '{}')).status, 404);
      assert.deepEqual(fixture.events.filter(what => what === 'open').length, 1);
    });

    it('reject UTF-16 and byte order marks, as etcd does', async () => {
      await begin();
      const json = '{"value":"YWJj"}';
      const utf16 = Buffer.from(`\ufeff${json}`, 'utf16le');
      const bodies = {
        'UTF-8 with a byte order mark': Buffer.from(`\ufeff${json}`),
        'UTF-16': utf16,
        'UTF-16, high byte first': Buffer.from(utf16).swap16(),
        'UTF-16 without a mark': utf16.subarray(2),
        'UTF-16 without its zeros, as curl -d sends it': utf16.filter(byte => byte !== 0),
      };
      for (const [what, body] of Object.entries(bodies)) {
        const response = await send('/v3/kv/put', body);
        assert.deepEqual([response.status, JSON.parse(response.body).code], [400, 3], what);
      }
      const { body } = await send('/v3/kv/put', Buffer.from([0xef]));
      assert.match((JSON.parse(body) as { message: string }).message, /^proto: syntax error/);
    });

    it("enforce gRPC's message size limit regardless of the JSON formatting", async () => {
      await begin({ receiveBytesMax: 1_000 });
      const value = (bytes: number) => base64('x'.repeat(bytes));
      assert.equal((await send('/v3/kv/put', `{"value":"${value(990)}"}`)).status, 200);
      const above = await send('/v3/kv/put', `{"value":"${value(998)}"}`);
      assert.equal(above.status, 429);
      const { code, message } = JSON.parse(above.body) as { code: number; message: string };
      assert.deepEqual([code, message], [8, 'grpc: received message larger than max (1001 vs. 1000)']);
      const blanks = await send('/v3/kv/put', `{${' '.repeat(100_000)}}`);
      assert.equal(blanks.status, 429);
      assert.match(blanks.body, /received message larger than max/s);
    });

    it('stream large messages line by line', async () => {
      await begin();
      const { status, headers, body } = await send('/v3/maintenance/snapshot', '{}');
      assert.equal(status, 200);
      assert.equal(headers['content-type'], 'application/json');
      const lines = body.split('\n');
      assert.equal(lines.pop(), '');
      const versions = lines.map(line => {
        const { result } = JSON.parse(line) as { result: { version: string; blob: string } };
        assert.equal(Buffer.from(result.blob, 'base64').length, BLOB_BYTES);
        return result.version;
      });
      assert.deepEqual(versions, ['1', '2', '3']);
    });

    it('report a stream error as an HTTP status before the first message, and as a line after it', async () => {
      await begin();
      const watch = (key: string) => `{"create_request":{"key":"${base64(key)}"}}`;
      const early = await send('/v3/watch', watch('refuse'));
      assert.deepEqual([early.status, early.body], [501, '{"error":{"code":12,"message":"no watches today"}}\n']);
      const late = await send('/v3/watch', watch('fail'));
      assert.equal(late.status, 200);
      const failure = '{"error":{"code":5,"message":"gone <for> good"}}';
      assert.equal(late.body, `{"result":{"created":true}}\n${failure}\n`);
      const bad = await send('/v3/lease/keepalive', '{"ID":5} {"ID":x}');
      assert.equal(bad.status, 200);
      assert.match(bad.body, /^{"result":{"ID":"5","TTL":"7"}}\n{"error":{"code":3,"message":"proto: [^\n]*}\n$/);
      await fixture.waitFor('cancel protocol');
    });
  });
}

describe('gateway calls', () => {
  it("forward headers as metadata like etcd's gateway", async () => {
    await begin();
    const headers = {
      Authorization: 'Bearer token',
      'Grpc-Metadata-HasLeader': 'true',
      'Grpc-Metadata-Blob-Bin': 'AQI=',
      'Grpc-Metadata-Grpc-Secret': 'x',
      Accept: '*/*',
      'X-Other': 'no',
      'Grpc-Timeout': '5S',
    };
    await post('/v3/kv/put', '{}', { headers });
    const { metadata, deadlineMs, peer, path } = fixture.lastCall;
    assert.equal(path, '/etcdserverpb.KV/Put');
    assert.equal(deadlineMs, 5_000);
    assert.equal(peer.address, '127.0.0.1');
    assert.equal(metadata.get('authorization'), 'Bearer token');
    assert.equal(metadata.get('hasleader'), 'true');
    assert.equal(metadata.get('grpcgateway-accept'), '*/*');
    assert.deepEqual([...(metadata.getBytes('blob-bin') ?? [])], [1, 2]);
    assert.deepEqual(metadata.getAll('authorization'), ['Bearer token']);
    for (const name of ['x-other', 'grpc-secret', 'accept', 'grpc-metadata-hasleader', 'grpc-timeout']) {
      assert.equal(metadata.get(name), undefined, name);
      assert.ok(!metadata.names().includes(name), name);
    }
  });

  it('fail at their deadline', async () => {
    await begin();
    const never = `{"key":"${base64('never')}"}`;
    const { status, body } = await post('/v3/kv/range', never, { headers: { 'Grpc-Timeout': '30m' } });
    assert.deepEqual([status, JSON.parse(body).message], [504, 'context deadline exceeded']);
    await fixture.waitFor('cancel deadline');
    const bad = await post('/v3/kv/range', never, { headers: { 'Grpc-Timeout': 'soon' } });
    assert.deepEqual([bad.status, JSON.parse(bad.body).message], [400, 'invalid grpc-timeout: soon']);
    assert.equal(fixture.calls.length, 1);
  });

  it('are canceled when the client disconnects', async () => {
    await begin();
    const waiting = open('/v3/kv/range');
    waiting.end(`{"key":"${base64('never')}"}`);
    await fixture.waitFor('message');
    waiting.destroy();
    await fixture.waitFor('cancel client');

    const session = connectHttp2(fixture.origin);
    const stream = session.request({ ':method': 'POST', ':path': '/v3/watch' });
    stream.on('error', () => {});
    stream.write('{"create_request":{}}');
    await once(stream, 'data');
    fixture.events.length = 0;
    stream.close(8);
    await fixture.waitFor('cancel client');
    assert.equal(fixture.running, 0);
    session.close();
  });

  it('respond while the request is still streaming', async () => {
    await begin();
    const made = open('/v3/lease/keepalive');
    made.write('{"ID":');
    made.write('1}');
    const [response] = (await once(made, 'response')) as [IncomingMessage];
    const chunks = response[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    const next = async () => String((await chunks.next()).value);
    assert.equal(await next(), '{"result":{"ID":"1","TTL":"7"}}\n');
    made.write('{"ID":"2"}\n');
    assert.equal(await next(), '{"result":{"ID":"2","TTL":"7"}}\n');
    made.end();
    assert.equal((await chunks.next()).done, true);
    assert.deepEqual(fixture.events, ['open', 'message', 'message', 'half-close']);
  });

  it('send one HTTP chunk per message, because clients treat chunks as lines', async () => {
    await begin();
    const socket = await openSocket();
    socket.write('POST /v3/lease/keepalive HTTP/1.1\r\nHost: x\r\nContent-Length: 24\r\n\r\n{"ID":1}{"ID":2}{"ID":3}');
    const raw = await readUntil(socket, '0\r\n\r\n');
    socket.destroy();
    const lines = [1, 2, 3].map(id => `20\r\n{"result":{"ID":"${id}","TTL":"7"}}\n\r\n`);
    assert.equal(raw.slice(raw.indexOf('\r\n\r\n') + 4), `${lines.join('')}0\r\n\r\n`);
  });

  it('apply backpressure for a slow reader', async () => {
    await begin();
    const made = open('/v3/watch');
    made.end(`{"create_request":{"key":"${base64('flood')}"}}`);
    const [response] = (await once(made, 'response')) as [IncomingMessage];
    // Nothing is read: the sockets' buffers fill, then the service is told to wait.
    await settled(() => fixture.floodMessages);
    const before = fixture.floodMessages;
    assert.ok(before < 1_000, `${before} messages`);
    assert.ok(fixture.lastCall.unsentBytes > 0);
    let readBytes = 0;
    for await (const chunk of response) {
      readBytes += (chunk as Buffer).length;
      if (readBytes > 20_000_000) break;
    }
    assert.ok(fixture.floodMessages > before);
    assert.ok(fixture.events.includes('drain'));
    await fixture.waitFor('cancel client');
  });

  it('stop streaming when the reader resets the connection', async () => {
    await begin();
    const made = open('/v3/watch');
    made.write('{"create_request":{}}');
    await once(made, 'response');
    (made.socket as Socket).resetAndDestroy();
    // The server has not seen the reset yet, but its writes fail.
    assert.ok(fixture.floodNow() < 100);
    await fixture.waitFor('cancel client');
  });

  /** Opens two HTTP/1 connections and serves one request on each, so that later writes arrive together. */
  async function twoConnections(): Promise<[Socket, Socket]> {
    const { port } = new URL(fixture.origin);
    const sockets: [Socket, Socket] = [connect(Number(port), '127.0.0.1'), connect(Number(port), '127.0.0.1')];
    for (const socket of sockets) {
      socket.write(putOf('first'));
      await once(socket, 'data');
    }
    return sockets;
  }

  function putOf(value: string): string {
    const body = `{"value":"${base64(value)}"}`;
    return `POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  }

  it('serve other connections between the chunks of a large request', async () => {
    await begin();
    const [greedy, polite] = await twoConnections();
    greedy.write(putOf('x'.repeat(100_000)));
    polite.write(putOf('y'));
    await Promise.all([once(greedy, 'data'), once(polite, 'data')]);
    const ports = fixture.calls.map(({ peer }) => peer.port);
    assert.deepEqual(ports.slice(2), [polite.localPort, greedy.localPort]);
    greedy.destroy();
    polite.destroy();
  });

  it('serve other connections between pipelined requests', async () => {
    await begin();
    const [greedy, polite] = await twoConnections();
    const requests = 600;
    greedy.write(putOf('x').repeat(requests));
    polite.write(putOf('y'));
    greedy.resume();
    await once(polite, 'data');
    await eventually(
      () => fixture.calls.length,
      length => length >= requests + 3,
    );
    const ports = fixture.calls.slice(2).map(({ peer }) => peer.port);
    const before = ports.indexOf(polite.localPort as number);
    assert.ok(before >= 0 && before < requests / 2, `${before} of the other's came first`);
    greedy.destroy();
    polite.destroy();
  });

  it("are served one at a time per connection, as by Go's server", async () => {
    await begin();
    const [hasty, polite] = await twoConnections();
    const never = JSON.stringify({ key: base64('never') });
    const range = `POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${never.length}\r\n\r\n${never}`;
    hasty.write(`${range}${range}`);
    for (let turn = 0; turn < 10; turn++) {
      polite.write(putOf('y'));
      await once(polite, 'data');
    }
    assert.equal(fixture.calls.filter(({ peer }) => peer.port === hasty.localPort).length, 2); // one of `twoConnections`
    hasty.destroy();
    polite.destroy();
    await fixture.waitFor('cancel client');
  });

  it('leave the connection reusable after errors', async () => {
    await begin({ receiveBytesMax: 1_000 });
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    for (const [path, body, expected] of [
      ['/v3/kv/put', '{"value":"YQ=="} and more', 200],
      ['/v3/kv/put', '{"value":1}', 400],
      ['/v3/kv/put', `{"value":"${'a'.repeat(200_000)}"}`, 429],
      ['/nowhere', 'x'.repeat(200_000), 404],
      ['/version', '', 405],
      ['/v3/kv/put', '{}', 200],
    ] as const) {
      const { status } = await post(path, body, { agent });
      assert.equal(status, expected, path);
    }
    const ports = new Set(fixture.calls.map(call => call.peer.port));
    assert.equal(ports.size, 1);
    agent.destroy();
  });

  it('keep idle connections open, up to a limit', async () => {
    await begin({ connectionsMax: 4 });
    const agent = new Agent({ keepAlive: true });
    // node:http would announce a timeout in this header.
    assert.equal((await post('/v3/kv/put', '{}', { agent })).headers['keep-alive'], undefined);
    agent.destroy();
    const [first, second] = await twoConnections();
    first.write(putOf('again'));
    await once(first, 'data');
    const closed = Promise.all([once(second, 'close'), once(first, 'close')]);
    const [third, fourth] = await twoConnections();
    await closed;
    for (const socket of [third, fourth]) {
      socket.write(putOf('again'));
      assert.match(String(await once(socket, 'data')), /^HTTP\/1\.1 200/);
      socket.destroy();
    }
  });

  it('close the connection immediately if an unread body has a large Content-Length', async () => {
    await begin({ receiveBytesMax: 1_000 });
    const [client] = await twoConnections();
    let text = '';
    client.on('data', (part: Buffer) => {
      text += part.toString();
    });
    client.write('POST /nowhere HTTP/1.1\r\nHost: localhost\r\nContent-Length: 300000\r\n\r\n');
    await once(client, 'end');
    assert.match(text, /^HTTP\/1\.1 404 .*\r\nConnection: close\r\n/s);
    client.destroy();
  });

  it('close the connection if the unread rest of a chunked body is large', async () => {
    await begin({ receiveBytesMax: 1_000 });
    const [client] = await twoConnections();
    const body = `{"value":"${'a'.repeat(50_000_000)}"}`;
    const chunk = `${body.length.toString(16)}\r\n${body}`;
    client.write(`POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n${chunk}`);
    let text = '';
    client.on('data', (part: Buffer) => {
      text += part.toString();
    });
    await once(client, 'end');
    assert.match(text, /^HTTP\/1\.1 429 .*received message larger than max/s);
    assert.ok(client.writableLength > 30_000_000, `${client.writableLength} bytes were not taken`);
    client.destroy();
  });
});

describe('plain HTTP', () => {
  it('serves /version and /health over both protocols', async () => {
    await begin();
    const expected = '{"etcdserver":"3.7.1","etcdcluster":"not_decided","storage":"unknown"}';
    assert.equal((await post('/version', '', { method: 'GET' })).body, expected);
    assert.equal((await post2('/version', '', { ':method': 'GET' })).body, expected);
    assert.equal((await post('/health', '', { method: 'GET' })).status, 503);
    const refused = await post2('/health');
    assert.deepEqual([refused.status, refused.headers.allow], [405, 'GET']);
    const head = await post2('/version', '', { ':method': 'HEAD' });
    assert.deepEqual([head.status, head.body], [405, '']);
  });

  it('ignores an unsupported Upgrade and serves the request with its body', async () => {
    await begin();
    const upgrade = 'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAAP__\r\n';
    const socket = await openSocket();
    const first = `POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 16\r\n${upgrade}\r\n{"value":`;
    await new Promise(resolve => socket.write(first, resolve));
    socket.write('"YQ=="}');
    assert.match(await readUntil(socket, '}}'), /^HTTP\/1.1 200 OK\r\n[\s\S]*{"header":{"revision":"1"}}$/);
    socket.write(`GET /version HTTP/1.1\r\nHost: x\r\n${upgrade}\r\n`);
    assert.match(await readUntil(socket, '"}'), /200 OK/);
    socket.destroy();
  });

  it('serves a request that offers h2c, whichever way its body is framed, and then the next request', async () => {
    await begin();
    const head = 'POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n';
    const large = JSON.stringify({ value: base64('x'.repeat(300_000)) });
    const socket = await openSocket();
    for (const [rest, valueBytes] of [
      ['Content-Length: 16\r\n\r\n{"value":"YQ=="}', 1],
      ['Transfer-Encoding: chunked\r\n\r\n9\r\n{"value":\r\n7\r\n"YWI="}\r\n0\r\n\r\n', 2],
      [`Content-Length: ${large.length}\r\n\r\n${large}`, 300_000],
    ] as const) {
      socket.write(`${head}${rest}`);
      assert.match(await readUntil(socket, '}}'), new RegExp(`^HTTP/1.1 200 OK\r\n.*"revision":"${valueBytes}"`, 's'));
    }
    socket.destroy();
  });

  it('adds CORS headers for the origins in --cors', async () => {
    const asked = async (origin: string | undefined) => {
      const { headers, status } = await post('/v3/kv/put', '{}', {
        method: 'OPTIONS',
        ...(origin === undefined ? {} : { headers: { Origin: origin } }),
      });
      assert.equal(status, 200);
      return headers['access-control-allow-origin'];
    };
    await begin({ cors: ['*'] });
    assert.equal(await asked(undefined), '*');
    assert.equal(
      (await post('/v3/kv/put', '{}')).headers['access-control-allow-methods'],
      'POST, GET, OPTIONS, PUT, DELETE',
    );
    assert.equal((await post2('/nope')).headers['access-control-allow-headers'], 'accept, content-type, authorization');
    await fixture.close();
    await begin({ cors: ['http://a.example', 'http://b.example'] });
    assert.equal(await asked('http://b.example'), 'http://b.example');
    assert.equal(await asked('http://c.example'), undefined);
    assert.equal(await asked(undefined), undefined);
    await fixture.close();
    await begin();
    assert.equal(await asked('http://b.example'), undefined);
  });

  it('rejects cross-origin requests without executing them', async () => {
    const own = (name: string) => [`http://${name}:2379`, `${name}:2379`] as const;
    const cases: readonly (readonly [origin: string, host: string | undefined, status: number])[] = [
      ['https://evil.example', undefined, 403],
      ['http://evil.example:2379', undefined, 403],
      ['null', undefined, 403],
      ['file://', undefined, 403],
      ['http://localhost.evil.example', undefined, 403],
      // DNS rebinding.
      [...own('rebound.evil.example'), 403],
      ['https://named.example', undefined, 200],
      // A program that serves a page on this machine could connect without a browser.
      ['http://localhost:3000', undefined, 200],
      ['http://127.0.0.1:3000', undefined, 200],
      ['http://[::1]:3000', undefined, 200],
      // Websocket clients other than browsers send the server itself as the origin.
      [...own('etcd.example'), 200],
      [...own('10.1.2.3'), 200],
      // Any machine on the network can point these names at loopback.
      [...own('neighbor'), 403],
      [...own('neighbor.local'), 403],
      ['http://etcd:80', 'other:80', 403],
    ];
    await begin({ cors: ['https://named.example'] });
    for (const [origin, host, expected] of cases) {
      const before = fixture.calls.length;
      const simple = { Origin: origin, 'Content-Type': 'text/plain', ...(host === undefined ? {} : { Host: host }) };
      const { status, body, headers } = await post('/v3/kv/put', '{}', { headers: simple });
      assert.equal(status, expected, `${origin} for ${host}`);
      const { status: status2 } = await post2('/v3/kv/put', '{}', {
        origin,
        'content-type': 'text/plain',
        ...(host === undefined ? {} : { ':authority': host }),
      });
      assert.equal(status2, expected, `${origin} for ${host} over HTTP/2`);
      assert.equal(fixture.calls.length - before, expected === 200 ? 2 : 0, origin);
      if (expected === 200) continue;
      assert.equal(body, `Origin ${origin} is not allowed; add it to cors.\n`);
      assert.equal(headers['access-control-allow-origin'], undefined);
    }
    const read = await post('/metrics', '', { method: 'GET', headers: { Origin: 'https://evil.example' } });
    assert.equal(read.status, 403);
    await fixture.close();
    await begin({ hostWhitelist: ['listed.example', '127.0.0.1'] });
    for (const [name, expected] of [
      ['listed.example', 200],
      ['other.example', 403],
    ] as const) {
      const { status } = await post('/v3/kv/put', '{}', { headers: { Origin: `http://${name}:8080` } });
      assert.equal(status, expected, name);
    }
  });

  it('rejects hosts that are not in --host-whitelist', async () => {
    await begin({ hostWhitelist: ['etcd.example', '::1'] });
    for (const [host, expected] of [
      ['etcd.example', 200],
      ['etcd.example:2379', 200],
      ['[::1]:2379', 200],
      ['evil.example', 421],
      ['etcd.example.evil', 421],
    ] as const) {
      const { status, headers } = await post('/v3/kv/put', '{}', { headers: { Host: host } });
      assert.equal(status, expected, host);
      if (status === 421) assert.equal(headers['content-type'], 'text/plain; charset=utf-8');
      assert.equal((await post2('/v3/kv/put', '{}', { ':authority': host })).status, expected, host);
    }
  });

  it('serves a page at / to browsers and 404 to other clients', async () => {
    await begin();
    const accept = 'text/html,application/xhtml+xml,*/*;q=0.8';
    const page = await post('/', '', { method: 'GET', headers: { Accept: accept } });
    assert.deepEqual([page.status, page.headers['content-type']], [200, 'text/html; charset=utf-8']);
    const links = [...page.body.matchAll(/href="([^"]+)"/g)].map(([, link = '']) => link);
    assert.ok(links.length > 3);
    for (const link of links) assert.notEqual((await post(link, '', { method: 'GET' })).status, 404, link);
    const odd = await post2('/', '', { ':method': 'GET', accept, ':authority': 'localhost:1<b>' });
    assert.doesNotMatch(odd.body, /<b>/);
    assert.equal((await post('/', '', { method: 'GET' })).status, 404);
    assert.equal((await post('/', '', { headers: { Accept: accept } })).status, 404);
  });

  it('has no gateway with --enable-grpc-gateway=false', async () => {
    await begin({ gateway: false });
    const { status, body } = await post('/v3/kv/put', '{}');
    assert.deepEqual([status, body], [404, '404 page not found\n']);
  });

  it('rejects gRPC-Web with 415', async () => {
    await begin();
    const refused = await post2('/v3/kv/put', '', { 'content-type': 'application/grpc-web' });
    assert.equal(refused.status, 415);
  });
});

async function openSocket(): Promise<Socket> {
  const socket = connect(Number(new URL(fixture.origin).port), '127.0.0.1');
  socket.setNoDelay(true);
  await once(socket, 'connect');
  return socket;
}

async function readUntil(socket: Socket, end: string): Promise<string> {
  let text = '';
  while (!text.endsWith(end)) {
    const [chunk] = (await withDeadline(once(socket, 'data'), () => `${end} after ${text.slice(-500)}`)) as [Buffer];
    text += chunk.toString();
  }
  return text;
}

/** Waits until a number has stayed the same through many rounds of the event loop. */
async function settled(value: () => number): Promise<void> {
  let last = -1;
  for (let same = 0; same < 200; same++) {
    if (value() !== last) same = 0;
    last = value();
    await new Promise(resolve => setImmediate(resolve));
  }
}
