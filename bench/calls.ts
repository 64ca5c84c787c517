/**
 * Counts the function calls per put with one put in flight. Code that V8 has not optimized yet pays for every call, so
 * this count determines the latency of a new cluster and of a single client. It is also more stable than timings on a
 * busy machine: it varies by at most 25%, because a slower cluster has more ticks per put.
 *
 *   node dist/bench/calls.js [puts] [functions to list]
 *
 * The result is the difference between the V8 call counts (NODE_V8_COVERAGE) of a short run and a longer run.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withTargets } from '../src/cli/bench/target.js';
import { requestTemplate } from '../src/load/request-templates.js';
import { createKeyGenerator, runUnaryLoad } from '../src/load/unary-load.js';

interface Coverage {
  readonly result: readonly {
    readonly url: string;
    readonly functions: readonly { readonly functionName: string; readonly ranges: readonly { count: number }[] }[];
  }[];
}

/** Call counts by function name. */
type Calls = Map<string, number>;

const FIRST_PUTS = 300;
const KEY_SPACE = 100_000;
const [puts = 1_000, named = 15] = process.argv.slice(2).map(Number);

const few = await callsOf(FIRST_PUTS);
const many = await callsOf(FIRST_PUTS + puts);
for (const [thread, calls] of many) {
  const before = few.get(thread);
  const perPut = [...calls].map(([name, count]) => [name, (count - (before?.get(name) ?? 0)) / puts] as const);
  const all = perPut.reduce((sum, [, count]) => sum + count, 0);
  console.log(`${thread}: ${all.toFixed(0)} function calls per put`);
  const most = perPut.toSorted(([, left], [, right]) => right - left).slice(0, named);
  for (const [name, count] of most) console.log(`${count.toFixed(1).padStart(8)} ${name}`);
}

/** Runs `requests` puts on a new cluster and returns the call counts of the main thread and of all members together. */
async function callsOf(requests: number): Promise<Map<string, Calls>> {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-calls-'));
  process.env.NODE_V8_COVERAGE = directory;
  try {
    await withTargets(['embedded'], async ([target]) => {
      const templates = [requestTemplate('put', { keyBytes: 16, valueBytes: 256 })];
      const load = {
        templates,
        nextKey: createKeyGenerator('random', KEY_SPACE),
        outstanding: 1,
      };
      await runUnaryLoad({ ...load, endpoints: target?.endpoints ?? [], requests });
    });
    const threads = new Map<string, Calls>();
    for (const file of readdirSync(directory)) {
      const { result } = JSON.parse(readFileSync(join(directory, file), 'utf8')) as Coverage;
      const thread = result.some(({ url }) => url.endsWith('workers/member.js')) ? 'members' : 'main thread';
      const calls: Calls = threads.get(thread) ?? new Map();
      threads.set(thread, calls);
      for (const { functionName, ranges } of result.flatMap(({ functions }) => functions)) {
        calls.set(functionName, (calls.get(functionName) ?? 0) + (ranges[0]?.count ?? 0));
      }
    }
    return threads;
  } finally {
    delete process.env.NODE_V8_COVERAGE;
    rmSync(directory, { recursive: true, force: true });
  }
}
