/** Compares plain HTTP behavior with etcd: responses to the same requests, and idle connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts } from '../../src/host/endpoint/ports.js';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { type Subject, startSubject } from '../support/subject.js';
import { withDeadline } from '../support/wait.js';

const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];

/** Longer than the default keep-alive timeout of node:http. */
const IDLE_MS = 6_500;

interface Server {
  readonly family: Family;
  readonly endpoint: string;
  readonly metricsEndpoint: string;
}

/** Starts one member of each family with a metrics URL. Returns undefined if etcd is not installed. */
async function start(t: TestContext): Promise<Server[] | undefined> {
  if ((await requireEtcd(t)) === undefined) return undefined;
  const ports = await freePorts(FAMILIES.length);
  const started: Subject[] = [];
  t.after(() => Promise.all(started.map(subject => subject.stop())));
  const starting = FAMILIES.map(async (family, at) => {
    const metricsEndpoint = `127.0.0.1:${ports[at]}`;
    const flags = ['--listen-metrics-urls', `http://${metricsEndpoint}`];
    const subject = await startSubject(family, { members: 1, flags });
    started.push(subject);
    return { family, endpoint: subject.endpoints[0] as string, metricsEndpoint };
  });
  return Promise.all(starting);
}

/** An HTTP/1.1 connection that is reused for several requests, as in a connection pool. */
class KeepAliveConnection {
  readonly #socket: Socket;

  constructor(endpoint: string) {
    const [host, port] = endpoint.split(':') as [string, string];
    this.#socket = connect(Number(port), host);
    this.#socket.on('error', () => undefined); // 'close' follows
  }

  /** Returns the status line of the response, or `closed` if the connection closes first. */
  async getHealth(): Promise<string> {
    let received = '';
    const closed = once(this.#socket, 'close');
    this.#socket.write('GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n');
    while (!received.endsWith('}')) {
      const chunk = await Promise.race([once(this.#socket, 'data'), closed]);
      if (typeof chunk[0] !== 'object') return 'closed';
      received += String(chunk[0]).trimEnd();
    }
    return received.split('\r\n', 1)[0] as string;
  }

  end(): void {
    this.#socket.destroy();
  }
}

async function checkIdleConnections(t: TestContext, subjects: readonly Server[]): Promise<void> {
  const connections = subjects.flatMap(({ endpoint, metricsEndpoint }) => [
    new KeepAliveConnection(endpoint),
    new KeepAliveConnection(metricsEndpoint),
  ]);
  t.after(() => {
    for (const connection of connections) connection.end();
  });
  const getHealth = () =>
    withDeadline(Promise.all(connections.map(connection => connection.getHealth())), 'the responses of /health');
  const expected = connections.map(() => 'HTTP/1.1 200 OK');
  assert.deepEqual(await getHealth(), expected);
  await delay(IDLE_MS);
  assert.deepEqual(await getHealth(), expected);
}

/** The requests whose responses are compared, excluding the bodies of metrics and variables. */
const REQUESTS = [
  'HEAD /metrics',
  'POST /metrics',
  'GET /%6detrics',
  'GET //metrics',
  'HEAD //metrics',
  'GET /a/../metrics?b=c&d',
  'GET /debug/vars',
  'POST /debug/vars',
  'HEAD /debug/vars',
  'GET /debug/',
  'GET /',
  'GET //',
  'POST //v3/kv/range',
  'POST /v3//kv/range?a=b',
  'POST /v3/./kv/range',
  'POST /v3/kv%2frange',
  'GET //evil.test/%3fa',
  'HEAD /version',
  'POST /health',
  'OPTIONS /v3/kv/range',
];

/** Returns the status and the relevant headers of a response, and its body if it is short. */
async function summarizeResponse(endpoint: string, requestLine: string): Promise<string> {
  const [method, path] = requestLine.split(' ') as [string, string];
  const outgoing = request({ host: '127.0.0.1', port: endpoint.split(':')[1], method, path, agent: false });
  outgoing.end(method === 'POST' ? '{"key":"Zm9v"}' : undefined);
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  let body = '';
  for await (const chunk of response) body += String(chunk);
  const { location, allow, 'content-type': type } = response.headers;
  const isLong = body.length > 100 || body.startsWith('{');
  const kind = type?.replace('; escaping=underscores', '');
  return [response.statusCode, kind, location, allow, isLong ? '…' : JSON.stringify(body)].join(' | ');
}

async function compareResponses(subjects: readonly Server[]): Promise<void> {
  const summaries = await Promise.all(
    subjects.map(async ({ endpoint, metricsEndpoint }) => {
      const lines: string[] = [];
      for (const requestLine of REQUESTS)
        lines.push(`${requestLine}: ${await summarizeResponse(endpoint, requestLine)}`);
      for (const requestLine of ['HEAD /metrics', 'GET //metrics', 'GET /debug/vars', 'GET /version']) {
        lines.push(`metrics URL, ${requestLine}: ${await summarizeResponse(metricsEndpoint, requestLine)}`);
      }
      return lines;
    }),
  );
  const [theirs, ours] = summaries;
  // etcd escapes the path of a redirect twice, and so redirects to another path.
  assert.deepEqual(
    ours,
    theirs?.map(line => line.replaceAll('%253f', '%3F')),
  );
}

async function compareBodyEncodings(subjects: readonly Server[]): Promise<void> {
  const json = '{"key":"Zm9v"}';
  const utf16 = Buffer.from(`\ufeff${json}`, 'utf16le');
  const bodies = [Buffer.from(json), Buffer.from(`\ufeff${json}`), utf16, utf16.subarray(2)];
  for (const { family, endpoint } of subjects) {
    const responses = await Promise.all(
      bodies.map(body => fetch(`http://${endpoint}/v3/kv/range`, { method: 'POST', body })),
    );
    const results = await Promise.all(responses.map(async each => [each.status, Object(await each.json()).code]));
    assert.deepEqual(
      results,
      [
        [200, undefined],
        [400, 3],
        [400, 3],
        [400, 3],
      ],
      family,
    );
  }
}

async function compareVariableNames(subjects: readonly Server[]): Promise<void> {
  const [theirs, ours] = await Promise.all(
    subjects.map(async ({ endpoint }) => {
      const received = await fetch(`http://${endpoint}/debug/vars`);
      return (await received.json()) as Record<string, Record<string, unknown>>;
    }),
  );
  for (const [name, value] of Object.entries(ours ?? {})) {
    const known = Object.keys(theirs?.[name] ?? {});
    if (!Array.isArray(value))
      assert.deepEqual(
        Object.keys(value).filter(key => !known.includes(key)),
        [],
        name,
      );
  }
}

test('plain HTTP', async t => {
  const subjects = await start(t);
  if (subjects === undefined) return;
  await t.test('an idle connection accepts another request, also on metrics URLs', t =>
    checkIdleConnections(t, subjects),
  );
  await t.test('unusual paths and methods get the same responses as from etcd', () => compareResponses(subjects));
  await t.test('the gateway accepts only UTF-8 without a byte order mark, as etcd does', () =>
    compareBodyEncodings(subjects),
  );
  await t.test("/debug/vars uses etcd's variable names", () => compareVariableNames(subjects));
});
