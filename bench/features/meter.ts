/** Measures one operation. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Server } from './servers.js';
import { listChildren, readAnonymousBytes, readCpuMs, readEndedChildrenCpuMs, waitUntilIdle } from './usage.js';

const MEMORY_INTERVAL_MS = 20;

export interface Usage {
  readonly cpuMs: number;
  /** The largest growth of the anonymous RSS. */
  readonly memoryBytes: number;
}

export interface Sample {
  /** For an embedded cluster, this includes the client. */
  readonly server: Usage;
  /** This process. */
  readonly client: Usage;
  /** The processes that the operation has started. */
  readonly command: Usage;
  readonly elapsedMs: number;
  readonly stallMs: number;
}

export class Meter {
  readonly #otherClient = fork(fileURLToPath(new URL('other-client.js', import.meta.url)));

  async measure<Result>(server: Server, operation: () => Promise<Result>): Promise<{ result: Result; sample: Sample }> {
    const { pids } = server;
    await waitUntilIdle(pids);
    await this.#ask(server.endpoints);
    const earlierChildren = listChildren();
    const listCommands = (): number[] => listChildren().filter(pid => !earlierChildren.includes(pid));
    const memories = [new PeakMemory(() => pids), new PeakMemory(() => [process.pid]), new PeakMemory(listCommands)];
    const readMemories = (): number[] => memories.map(memory => memory.read());
    const timer = setInterval(readMemories, MEMORY_INTERVAL_MS);
    const before = { server: readCpuMs(pids), client: readCpuMs([process.pid]), command: readEndedChildrenCpuMs() };
    const startMs = performance.now();
    try {
      const result = await operation();
      const elapsedMs = performance.now() - startMs;
      const clientMs = readCpuMs([process.pid]) - before.client;
      await waitUntilIdle(pids);
      const [serverBytes = 0, clientBytes = 0, commandBytes = 0] = readMemories();
      const sample = {
        server: { cpuMs: readCpuMs(pids) - before.server, memoryBytes: serverBytes },
        client: { cpuMs: clientMs, memoryBytes: clientBytes },
        command: { cpuMs: readEndedChildrenCpuMs() - before.command, memoryBytes: commandBytes },
        elapsedMs,
        stallMs: await this.#ask([]),
      };
      return { result, sample };
    } finally {
      clearInterval(timer);
    }
  }

  close(): void {
    this.#otherClient.kill();
  }

  async #ask(message: readonly string[]): Promise<number> {
    this.#otherClient.send(message);
    return (await once(this.#otherClient, 'message'))[0];
  }
}

class PeakMemory {
  readonly #listPids: () => readonly number[];
  readonly #initialBytes: number;
  #growthBytes = 0;

  constructor(listPids: () => readonly number[]) {
    this.#listPids = listPids;
    this.#initialBytes = readAnonymousBytes(listPids());
  }

  /** Takes a reading, and returns the largest growth so far. */
  read(): number {
    this.#growthBytes = Math.max(this.#growthBytes, readAnonymousBytes(this.#listPids()) - this.#initialBytes);
    return this.#growthBytes;
  }
}
