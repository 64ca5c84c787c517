/** The gRPC transport, against a scripted HTTP/2 server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createConnection, createServer as createTcpServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/connect.js';
import { parseAddress } from '../../src/client/grpc/address.js';
import { frameMessage, MessageReader } from '../../src/client/grpc/framing.js';
import { findProxy } from '../../src/client/grpc/proxy.js';
import { GrpcCode } from '../../src/wire/errors.js';

type Handler = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

/** Starts a server that handles the n-th stream with the n-th handler. */
async function serve(t: TestContext, ...handlers: Handler[]): Promise<number> {
  const server = createServer().on('stream', (stream, headers) => {
    stream.on('error', () => {}).resume();
    handlers.shift()?.(stream, headers);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const succeed: Handler = stream => {
  stream.respond({ ':status': 200 }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(frameMessage(new Uint8Array(0)));
};

const FAILURES: Readonly<Record<string, readonly [number, Handler]>> = {
  'HTTP status 403': [GrpcCode.PermissionDenied, stream => stream.respond({ ':status': 403 })],
  'a response without a status': [GrpcCode.Internal, stream => stream.respond({}, { endStream: true })],
  'a body that is not gRPC': [GrpcCode.Internal, stream => stream.end('<html>')],
  'a dropped connection': [GrpcCode.Unavailable, stream => stream.session?.destroy()],
};

for (const [title, [code, fail]] of Object.entries(FAILURES)) {
  test(`a write fails without a retry after ${title}`, async t => {
    using client = connect({ endpoints: `127.0.0.1:${await serve(t, fail, succeed)}` });
    await assert.rejects(client.put('a', 'b'), { code });
    await client.put('a', 'b');
  });
}

test('a refused write is retried, and a call in flight survives a GOAWAY', async t => {
  const refuse: Handler = stream => stream.close(constants.NGHTTP2_REFUSED_STREAM);
  const goAway: Handler = (stream, headers) => {
    stream.session?.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
    succeed(stream, headers);
  };
  using client = connect({ endpoints: `127.0.0.1:${await serve(t, refuse, goAway, succeed)}` });
  await client.put('a', 'b');
  await client.put('a', 'b');
});

test('a call goes through the tunnel of a proxy, with its deadline and authority', async t => {
  let seen: IncomingHttpHeaders = {};
  const port = await serve(t, (stream, headers) => {
    seen = headers;
    succeed(stream, headers);
  });
  const proxy = createTcpServer(socket => {
    socket.once('data', () => {
      const onward = createConnection(port, '127.0.0.1');
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      for (const end of [socket, onward]) end.on('error', () => {});
      socket.on('close', () => onward.destroy());
      socket.pipe(onward).pipe(socket);
    });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const { env } = process;
  process.env = { grpc_proxy: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
  t.after(() => {
    process.env = env;
    proxy.close();
  });
  using client = connect({ endpoints: 'etcd.test' });
  await client.put('a', 'b', { timeoutMs: 600_000 });
  assert.equal(seen[':authority'], 'etcd.test:2379');
  assert.match(String(seen['grpc-timeout']), /^\d{6}m$/);
});

test('no_proxy excludes name suffixes and subnets', () => {
  const env = { http_proxy: 'http://a:b%40@proxy.test', no_proxy: '.inside.test, 10.0.0.0/8' };
  for (const host of ['a.inside.test', '10.1.2.3']) assert.equal(findProxy(parseAddress(host), env), undefined);
  assert.deepEqual(findProxy(parseAddress('outside.test'), env), { host: 'proxy.test', port: 80, credentials: 'a:b@' });
});

test('messages are reassembled from chunks of any size', () => {
  const messages = ['', 'a', 'b'.repeat(40), ''];
  const data = Buffer.concat(messages.map(message => frameMessage(Buffer.from(message))));
  for (let size = 1; size <= data.length; size++) {
    const reader = new MessageReader();
    const read: Buffer[] = [];
    for (let at = 0; at < data.length; at += size) read.push(...reader.read(data.subarray(at, at + size))!);
    assert.deepEqual(read.map(String), messages);
  }
});
