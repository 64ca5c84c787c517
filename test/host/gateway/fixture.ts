/**
 * A real listener with plain HTTP and the gateway in front of a fake service, which records its events.
 *
 *     KV/Put          replies with the value's length as revision
 *     KV/Range        ends with the code in `limit` and the key as text; key `never`: no response
 *     LeaseKeepAlive  echoes every id, ends when the client half-closes
 *     Watch           `created` per create request; key `flood`: events as fast as they are taken, key `fail`: an error
 *     Snapshot        three blobs
 */
import { PlainHttp } from '../../../src/host/endpoint/plain-http.js';
import type { Call, CallListener } from '../../../src/host/grpc/call.js';
import { GrpcCounts } from '../../../src/host/grpc/counts.js';
import { createGrpcListener, type GrpcListener } from '../../../src/host/grpc/server.js';
import { HealthCounts } from '../../../src/host/metrics/health-counts.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { eventually } from '../../support/wait.js';

export interface FixtureOptions {
  readonly cors?: readonly string[];
  readonly hostWhitelist?: readonly string[];
  readonly gateway?: boolean;
  readonly receiveBytesMax?: number;
  readonly connectionsMax?: number;
}

export const BLOB_BYTES = 100_000;
/** Value of one flood event. Base64 makes it a third larger. */
const floodValue = new Uint8Array(30_000).fill(7);

/** Far more than the listener and the kernel buffer for one client. Reaching it means there is no backpressure. */
const FLOOD_MESSAGES_MAX = 10_000;

export class GatewayFixture {
  readonly calls: Call[] = [];
  /** `open`, `message`, `half-close`, `cancel client`, `drain` … in order. */
  readonly events: string[] = [];
  floodMessages = 0;

  /** Keeps the process alive while a test waits for an event, which the listener does not do. */
  readonly #alive = setInterval(() => undefined, 1_000);
  #listener!: GrpcListener;
  origin = '';

  static async start(options: FixtureOptions = {}): Promise<GatewayFixture> {
    const fixture = new GatewayFixture();
    const receiveBytesMax = options.receiveBytesMax ?? 2_097_152;
    const service = (call: Call) => fixture.#serve(call);
    const http = new PlainHttp({
      commonNames: false,
      access: { cors: options.cors ?? [], hostWhitelist: options.hostWhitelist ?? ['*'], ownHosts: ['etcd.example'] },
      gateway: options.gateway === false ? undefined : { service, receiveBytesMax },
      connectionsMax: options.connectionsMax,
      member: () => undefined,
      metrics: {
        member: () => undefined,
        grpc: new GrpcCounts(),
        health: new HealthCounts(),
        load: () => ({ connections: 0, calls: 0 }),
      },
    });
    fixture.#listener = createGrpcListener({
      service,
      httpServer: http.server,
      acceptPlain: (stream, head, peer) => http.acceptStream(stream, head, peer),
      receiveBytesMax,
    });
    const { port } = await fixture.#listener.listen('127.0.0.1', 0);
    fixture.origin = `http://127.0.0.1:${port}`;
    return fixture;
  }

  get lastCall(): Call {
    return this.calls.at(-1) as Call;
  }

  /** Sends events on the last call until it reports backpressure, and returns their number. */
  floodNow(): number {
    const before = this.floodMessages;
    this.#flood(this.lastCall);
    return this.floodMessages - before;
  }

  /** Calls on HTTP/2 connections whose handlers have not stopped. */
  get running(): number {
    return this.#listener.calls();
  }

  /** Waits until the service has recorded this event. */
  async waitFor(what: string): Promise<void> {
    await eventually(
      () => this.events,
      events => events.includes(what),
    );
  }

  async close(): Promise<void> {
    clearInterval(this.#alive);
    await this.#listener.close(0);
  }

  #note(what: string): void {
    this.events.push(what);
  }

  #serve(call: Call): CallListener {
    this.calls.push(call);
    this.#note('open');
    const name = call.path.slice(call.path.lastIndexOf('/') + 1);
    return {
      message: bytes => {
        this.#note('message');
        this.#message(call, name, bytes);
      },
      halfClose: () => {
        this.#note('half-close');
        if (name === 'LeaseKeepAlive') call.end(0, '');
      },
      cancel: reason => {
        this.#note(`cancel ${reason}`);
        call.end(1, '');
      },
      drain: () => {
        this.#note('drain');
        this.#flood(call);
      },
    };
  }

  #message(call: Call, name: string, bytes: Uint8Array): void {
    if (name === 'Put') {
      const { value } = decode('etcdserverpb.PutRequest', bytes);
      call.reply(encode('etcdserverpb.PutResponse', { header: { revision: value.length } }));
    } else if (name === 'Range') {
      const { key, limit } = decode('etcdserverpb.RangeRequest', bytes);
      if (text(key) !== 'never') call.end(Number(limit), text(key));
    } else if (name === 'LeaseKeepAlive') {
      const { ID } = decode('etcdserverpb.LeaseKeepAliveRequest', bytes);
      call.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', { ID, TTL: 7 }));
    } else if (name === 'Watch') {
      this.#watch(call, decode('etcdserverpb.WatchRequest', bytes).create_request?.key ?? new Uint8Array());
    } else if (name === 'Snapshot') {
      for (const version of ['1', '2', '3']) {
        const message = encode('etcdserverpb.SnapshotResponse', { blob: new Uint8Array(BLOB_BYTES), version });
        // As a shared body arrives: in two parts.
        call.sendMessage(message.subarray(5), false, message.subarray(0, 5));
      }
      call.end(0, '');
    }
  }

  #watch(call: Call, key: Uint8Array): void {
    if (text(key) === 'refuse') return call.end(12, 'no watches today');
    call.sendMessage(encode('etcdserverpb.WatchResponse', { created: true }));
    if (text(key) === 'fail') call.end(5, 'gone <for> good');
    if (text(key) === 'flood') this.#flood(call);
  }

  #flood(call: Call): void {
    const message = encode('etcdserverpb.WatchResponse', { events: [{ kv: { value: floodValue } }] });
    const before = this.floodMessages;
    do this.floodMessages += 1;
    while (call.sendMessage(message) && this.floodMessages < before + FLOOD_MESSAGES_MAX);
  }
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

export function base64(value: string): string {
  return Buffer.from(value).toString('base64');
}
