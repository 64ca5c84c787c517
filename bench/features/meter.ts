/** Measures one operation. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Observation, Subject } from './observer.js';
import { type Part, readCpuMs, readEndedChildrenCpuMs, readThreadCpuMs, waitUntilIdle } from './usage.js';

export interface Sample extends Observation {
  readonly cpuMs: Record<Part, number>;
  readonly elapsedMs: number;
}

export class Meter {
  readonly #observer = fork(fileURLToPath(new URL('observer.js', import.meta.url)));

  async measure<Result>(
    { endpoints, pids }: Subject,
    operation: () => Promise<Result>,
    idleMs?: number,
  ): Promise<[Result, Sample]> {
    await waitUntilIdle(pids);
    await this.#ask({ endpoints, pids });
    const before = { server: readCpuMs(pids), client: readThreadCpuMs(), command: readEndedChildrenCpuMs() };
    const startMs = performance.now();
    const result = await operation();
    const elapsedMs = performance.now() - startMs;
    const client = readThreadCpuMs() - before.client;
    await waitUntilIdle(pids, idleMs);
    const cpuMs = {
      server: readCpuMs(pids) - before.server,
      client,
      command: readEndedChildrenCpuMs() - before.command,
    };
    return [result, { cpuMs, elapsedMs, ...((await this.#ask('stop')) as Observation) }];
  }

  close(): void {
    this.#observer.kill();
  }

  async #ask(message: Subject | 'stop'): Promise<unknown> {
    this.#observer.send(message);
    return (await once(this.#observer, 'message'))[0];
  }
}
