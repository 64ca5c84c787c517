/**
 * A server to attack, a well-behaved client, and measurements of the server's resource usage.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { GrpcClient } from '../../support/grpc-client.js';
import { encodeMessage } from '../../support/messages.js';
import { packageRoot } from '../../support/package-root.js';
import { type ServerProcess, startServer } from '../../support/server-process.js';
import type { ResourceUsage } from './server.js';

const program = fileURLToPath(new URL('./server.js', import.meta.url));

/** What `npm start` gives to node. */
const { scripts } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as {
  scripts: { start: string };
};
const nodeFlags = scripts.start.split(' ').filter(word => word.startsWith('--'));

export class AbuseFixture {
  readonly endpoints: readonly string[];
  readonly #control: string;
  readonly #server: ServerProcess;

  private constructor(server: ServerProcess, endpoints: readonly string[], control: string) {
    this.#server = server;
    this.endpoints = endpoints;
    this.#control = control;
  }

  /** Starts the server. The caller must call `end`. */
  static async start(): Promise<AbuseFixture> {
    const flags = [...nodeFlags, '--expose-gc', program];
    const { server, ready } = await startServer('abused kvorum', process.execPath, flags, line =>
      line.startsWith('{"endpoints"') ? (JSON.parse(line) as { endpoints: string[]; control: string }) : undefined,
    );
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
   * Polls until at most `sockets` connections are open and, for a limited number of polls, until memory is at most
   * `memoryBytes`. A close takes time to be noticed, and buffers stay pooled for a few seconds.
   */
  async usageWithin(sockets: number, memoryBytes: number): Promise<ResourceUsage> {
    let peakBytes = 0;
    for (let polls = 0; ; polls += 1) {
      const usage = await this.usage();
      peakBytes = Math.max(peakBytes, usage.peakBytes);
      const isBack = usage.memoryBytes <= memoryBytes || polls >= MEMORY_POLLS_MAX;
      if (usage.sockets <= sockets && isBack) return { ...usage, peakBytes };
    }
  }

  end(): Promise<void> {
    return this.#server.end();
  }
}

/** Each poll takes about 30 ms. */
const MEMORY_POLLS_MAX = 500;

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
  readonly #loops: Promise<void>[];
  #stopping = false;
  #onCalls: () => void = () => undefined;

  private constructor(client: GrpcClient, called: (latencyMs: number) => void) {
    this.#client = client;
    this.#called = called;
    this.#loops = Array.from({ length: PACING.loops }, (_, at) => this.#loop(at));
  }

  /** `called` receives the latency of each call. */
  static async start(endpoint: string, called: (latencyMs: number) => void = () => undefined): Promise<GoodClient> {
    return new GoodClient(await GrpcClient.connect(endpoint), called);
  }

  /** Resolves when `calls` more calls have completed, or one has failed. */
  async served(calls: number): Promise<void> {
    const wanted = this.calls + calls;
    while (this.calls < wanted && this.failures.length === 0) {
      await new Promise<void>(resolve => {
        this.#onCalls = resolve;
      });
    }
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
    this.#onCalls();
  }
}
