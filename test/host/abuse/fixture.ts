/**
 * A server to attack, a well-behaved client, and measurements of the server's resource usage.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { RunningCommand } from '../../support/command.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { encodeMessage } from '../../support/messages.js';
import { packageRoot } from '../../support/package-root.js';
import { startServer } from '../../support/server.js';
import { eventually } from '../../support/wait.js';
import type { ResourceUsage } from './server.js';

const program = fileURLToPath(new URL('./server.js', import.meta.url));

/** What `npm start` gives to node. */
const { scripts } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as {
  scripts: { start: string };
};
const nodeFlags = scripts.start.split(' ').filter(word => word.startsWith('--'));

const READY_PATTERN = /^\{"endpoints"/;

export class AbuseFixture {
  readonly endpoints: readonly string[];
  readonly #control: string;
  readonly #server: RunningCommand;

  private constructor(server: RunningCommand, endpoints: readonly string[], control: string) {
    this.#server = server;
    this.endpoints = endpoints;
    this.#control = control;
  }

  /** Starts the server. The caller must call `end`. */
  static async start(): Promise<AbuseFixture> {
    const flags = [...nodeFlags, '--expose-gc', program];
    const server = await startServer(undefined, process.execPath, flags, READY_PATTERN);
    const ready = JSON.parse(await server.waitForLine(READY_PATTERN)) as { endpoints: string[]; control: string };
    const writer = await GrpcClient.connect(ready.endpoints[0] as string);
    await writer.unary('/etcdserverpb.KV/Put', encodeMessage('PutRequest', { key: largeKey, value: largeValue }));
    writer.close();
    return new AbuseFixture(server, ready.endpoints, ready.control);
  }

  /** The endpoint that is attacked, and that the good client uses too. */
  get endpoint(): string {
    return this.endpoints[0] as string;
  }

  /** An endpoint behind TLS. */
  get tlsEndpoint(): string {
    return this.endpoints[2] as string;
  }

  async usage(): Promise<ResourceUsage> {
    const [response] = await once(get(`http://${this.#control}`), 'response');
    return JSON.parse(await text(response)) as ResourceUsage;
  }

  /**
   * Polls until at most `sockets` connections are open and memory is at most `memoryBytes`, and rejects at the deadline.
   * A close takes time to be noticed, and buffers stay pooled for a few seconds.
   */
  async usageWithin(sockets: number, memoryBytes: number): Promise<ResourceUsage> {
    let peakBytes = 0;
    const read = async () => {
      const usage = await this.usage();
      peakBytes = Math.max(peakBytes, usage.peakBytes);
      return { ...usage, peakBytes };
    };
    return await eventually(read, usage => usage.sockets <= sockets && usage.memoryBytes <= memoryBytes);
  }

  async end(): Promise<void> {
    await this.#server.stop();
  }
}

/** Keys that the good client writes; attackers watch them. */
export const goodKey = Buffer.from('good');
/** A key with a large value, for attackers that never read responses. */
export const largeKey = Buffer.from('large');
const largeValue = Buffer.alloc(1024 * 1024, 'x');
const PACING = { loops: 4, valueBytes: 200 } as const;

/** Runs a few concurrent loops of puts and ranges until it is stopped. */
export class GoodClient {
  calls = 0;
  /** Why calls failed. */
  readonly failures: string[] = [];
  readonly #client: GrpcClient;
  readonly #called: (latencyMs: number) => void;
  readonly #pauseMs: number;
  readonly #loops: Promise<void>[];
  #stopping = false;

  private constructor(client: GrpcClient, called: (latencyMs: number) => void, pauseMs: number) {
    this.#client = client;
    this.#pauseMs = pauseMs;
    this.#called = called;
    this.#loops = Array.from({ length: PACING.loops }, (_, at) => this.#loop(at));
  }

  /** Starts a client that calls without pauses. `called` receives the latency of each call. */
  static async start(endpoint: string, called: (latencyMs: number) => void = () => undefined): Promise<GoodClient> {
    return new GoodClient(await GrpcClient.connect(endpoint), called, 0);
  }

  /** Starts a client whose loops pause after each call, which saves CPU time. */
  static async startPaced(endpoint: string, pauseMs: number): Promise<GoodClient> {
    return new GoodClient(await GrpcClient.connect(endpoint), () => undefined, pauseMs);
  }

  /** Resolves when `calls` more calls have completed, or one has failed. */
  async served(calls: number): Promise<void> {
    const wanted = this.calls + calls;
    await eventually(
      () => this.calls,
      done => done >= wanted || this.failures.length > 0,
    );
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#loops);
    this.#client.close();
  }

  async #loop(at: number): Promise<void> {
    const key = Buffer.concat([goodKey, Buffer.from(String(at))]);
    const put = encodeMessage('PutRequest', { key, value: Buffer.alloc(PACING.valueBytes, 'v') });
    const range = encodeMessage('RangeRequest', { key });
    for (let turn = 0; !this.#stopping; turn++) {
      await this.#call(turn % 2 === 0 ? 'Put' : 'Range', turn % 2 === 0 ? put : range);
      if (this.#pauseMs > 0) await delay(this.#pauseMs);
    }
  }

  async #call(method: string, message: Uint8Array): Promise<void> {
    const startedMs = performance.now();
    try {
      const { grpcStatus, grpcMessage } = await this.#client.unary(`/etcdserverpb.KV/${method}`, message);
      if (grpcStatus !== 0) this.failures.push(`${method}: ${grpcStatus} ${grpcMessage}`);
    } catch (error) {
      this.failures.push(`${method}: ${String(error)}`);
      this.#stopping = true;
    }
    this.calls += 1;
    this.#called(performance.now() - startedMs);
  }
}
