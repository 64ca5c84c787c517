/**
 * Tests the gRPC layer with etcdctl (grpc-go) against a minimal stub of etcd's services.
 */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { type Call, type CallListener, NOOP_LISTENER } from '../../../src/host/grpc/call.js';
import { createGrpcListener } from '../../../src/host/grpc/server.js';
import { unknownMethodText } from '../../../src/wire/methods.js';
import { readOutput, runCommand, startCommand } from '../../support/command.js';
import { requirePeer } from '../../support/peers.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

interface Seen {
  readonly path: string;
  readonly message: Buffer;
  readonly timeoutMs: number | undefined;
  readonly apiVersion: string | undefined;
}

/** Serves Put with an empty response and Watch with one event on an open stream. Other methods are unknown. */
class Stub {
  readonly seen: Seen[] = [];
  readonly cancels: string[] = [];

  readonly service = (call: Call): CallListener => {
    const note = (message: Uint8Array) => {
      const apiVersion = call.metadata.get('client-api-version');
      this.seen.push({ path: call.path, message: Buffer.from(message), timeoutMs: call.deadlineMs, apiVersion });
    };
    const cancel = (reason: string) => {
      this.cancels.push(reason);
      call.end(1, '');
    };
    if (call.path === '/etcdserverpb.KV/Put') {
      return {
        ...NOOP_LISTENER,
        message: bytes => {
          note(bytes);
          if (bytes.length > 1_000_000) call.end(3, 'etcdserver: request is too large');
          else call.reply(new Uint8Array(0));
        },
      };
    }
    if (call.path === '/etcdserverpb.Watch/Watch') {
      return {
        message: bytes => {
          note(bytes);
          call.sendMessage(Uint8Array.of(0x0a, 0, 0x18, 1)); // header, created
          call.sendMessage(watchEvent);
        },
        halfClose: () => call.end(0, ''),
        cancel,
      };
    }
    call.end(12, unknownMethodText(call.path));
    return NOOP_LISTENER;
  };
}

/** WatchResponse { header: {}, events: [Event { kv: { key: "k", mod_revision: 2, value: "v" } }] } */
const watchEvent = Uint8Array.of(0x0a, 0, 0x5a, 10, 0x12, 8, 0x0a, 1, 0x6b, 0x18, 2, 0x2a, 1, 0x76);

async function start(t: TestContext): Promise<{ stub: Stub; endpoint: string } | undefined> {
  if (requirePeer(t, 'etcdctl') === undefined) return undefined;
  const stub = new Stub();
  const listener = createGrpcListener({ service: stub.service });
  const { port } = await listener.listen('127.0.0.1', 0);
  t.after(() => listener.close(0));
  return { stub, endpoint: `--endpoints=127.0.0.1:${port}` };
}

/** Returns the standard error of an etcdctl command that must fail. */
async function readFailure(args: readonly string[], input?: string): Promise<string> {
  const { code, stderr } = await runCommand('etcdctl', [...ETCDCTL_TIMEOUT_FLAGS, ...args], { input });
  assert.notEqual(code, 0);
  return stderr;
}

it('etcdctl put reaches the service with its deadline and API version', async t => {
  const started = await start(t);
  if (started === undefined) return;
  const { stub, endpoint } = started;
  const stdout = await readOutput('etcdctl', [endpoint, ...ETCDCTL_TIMEOUT_FLAGS, 'put', 'key', 'value']);
  assert.equal(stdout, 'OK\n');
  const [put] = stub.seen;
  assert.equal(put!.path, '/etcdserverpb.KV/Put');
  assert.equal(put!.message.toString('latin1'), '\n\x03key\x12\x05value');
  assert.ok(put!.timeoutMs! > 0 && put!.timeoutMs! <= HANG_TIMEOUT_MS, `${put!.timeoutMs} ms`);
  assert.match(put!.apiVersion!, /^3\.\d+/);
});

it('etcdctl sends a large put in many frames and prints the error', async t => {
  const started = await start(t);
  if (started === undefined) return;
  const failed = await readFailure([started.endpoint, 'put', 'key'], 'x'.repeat(1_200_000));
  assert.match(failed, /etcdserver: request is too large/);
  assert.equal(started.stub.seen[0]!.message.length > 1_200_000, true);
});

it('etcdctl reports an unknown method', async t => {
  const started = await start(t);
  if (started === undefined) return;
  const failed = await readFailure([started.endpoint, 'lease', 'grant', '10']);
  assert.match(failed, /unknown method LeaseGrant for service etcdserverpb\.Lease/);
});

it('etcdctl watch receives events, and its exit cancels the call', async t => {
  const started = await start(t);
  if (started === undefined) return;
  const { stub, endpoint } = started;
  const watcher = startCommand(t, 'etcdctl', [endpoint, ...ETCDCTL_TIMEOUT_FLAGS, 'watch', 'k']);
  await watcher.waitForLine('v', 'stdout');
  assert.equal((await watcher.stop()).stdout, 'PUT\nk\nv\n');
  await eventually(
    () => stub.cancels.length,
    length => length > 0,
  );
  assert.deepEqual(stub.cancels, ['connection']);
});
