/** Child processes of the tour. They run on the same runtime as the tour itself. */
import assert from 'node:assert/strict';
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../../support/wait.js';

export const RUNTIME = (['bun', 'deno'] as const).find(name => name in process.versions) ?? 'node';

/** The arguments of the runtime that precede a script. */
export const RUN_ARGS = RUNTIME === 'deno' ? ['run', '--allow-all'] : [];
const TEST_ARGS = { node: ['--test'], bun: ['test', '--timeout=600000'], deno: ['test', '--allow-all', '--no-check'] }[
  RUNTIME
];

/** Time to wait for the end of a child's output after its exit. A grandchild may keep the pipes open. */
const OUTPUT_TIMEOUT_MS = 5_000;

const children = new Set<ChildProcess>();

/** A process of this runtime. */
export class Child {
  /** Standard output and standard error so far. */
  output = '';
  /** Resolves to the exit code, or to the signal that ended the process. */
  readonly ended: Promise<number | string>;
  readonly #process: ChildProcess;
  #hasEnded = false;

  constructor(args: readonly string[], options: SpawnOptions = {}) {
    this.#process = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options });
    children.add(this.#process);
    for (const stream of [this.#process.stdout, this.#process.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text;
      });
    }
    this.ended = this.#waitForEnd();
  }

  /** Resolves to the first match in the output. Rejects if the process ends without one. */
  async waitForOutput(pattern: RegExp): Promise<RegExpExecArray> {
    await eventually(
      () => this.output,
      output => this.#hasEnded || pattern.test(output),
    );
    return pattern.exec(this.output) ?? assert.fail(`ended without printing ${pattern}:\n${this.output}`);
  }

  /** Waits for the end, checks the exit code, and resolves to the output. */
  async finish(exitCode = 0): Promise<string> {
    const status = await this.ended;
    assert.ok(status === exitCode, `exited with ${status} instead of ${exitCode}:\n${this.output}`);
    return this.output;
  }

  /** Closes the standard input of a process that was started with a pipe for it. */
  endInput(): void {
    this.#process.stdin?.end();
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#process.kill(signal);
    await this.ended;
  }

  async #waitForEnd(): Promise<number | string> {
    const closed = new Promise(resolve => this.#process.once('close', resolve));
    const [code, signal] = (await once(this.#process, 'exit')) as [number | null, string];
    await Promise.race([closed, delay(OUTPUT_TIMEOUT_MS, undefined, { ref: false })]);
    this.#hasEnded = true;
    return code ?? signal;
  }
}

/** Starts a script with its arguments. */
export function startScript(args: readonly string[], options?: SpawnOptions): Child {
  return new Child([...RUN_ARGS, ...args], options);
}

/** Runs a test file with the runtime's own test runner. Rejects if a test fails. */
export async function runTestFile(source: string): Promise<void> {
  writeFileSync('step.test.mjs', source);
  await new Child([...TEST_ARGS, './step.test.mjs']).finish();
}

export function killChildren(): void {
  for (const child of children) child.kill('SIGKILL');
}
