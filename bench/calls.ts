/**
 * How many functions a cluster calls for each put when one at a time is under way. Code that V8 has not optimised yet
 * pays for every call, so this is what a new cluster and a single client feel; and other work on the machine
 * changes the figure by a quarter at most, where times change by a factor: a slower cluster has more ticks to each put.
 *
 *   node dist/bench/calls.js [puts] [functions to name]
 *
 * V8 counts the calls of a cluster (NODE_V8_COVERAGE) that gets a few puts, and of one that gets so many more.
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

/** Calls by function. */
type Calls = Map<string, number>;

const firstPuts = 300;
const keySpace = 100_000;
const [puts = 1_000, named = 15] = process.argv.slice(2).map(Number);

const few = await callsOf(firstPuts);
const many = await callsOf(firstPuts + puts);
for (const [thread, calls] of many) {
  const before = few.get(thread);
  const perPut = [...calls].map(([name, count]) => [name, (count - (before?.get(name) ?? 0)) / puts] as const);
  const all = perPut.reduce((sum, [, count]) => sum + count, 0);
  console.log(`${thread}: ${all.toFixed(0)} calls a put`);
  const most = perPut.toSorted(([, left], [, right]) => right - left).slice(0, named);
  for (const [name, count] of most) console.log(`${count.toFixed(1).padStart(8)} ${name}`);
}

/** What a new cluster has called when it has stopped after so many puts: all members together, and the main thread. */
async function callsOf(requests: number): Promise<Map<string, Calls>> {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-calls-'));
  process.env.NODE_V8_COVERAGE = directory;
  try {
    await withTargets(['embedded'], async ([target]) => {
      const templates = [requestTemplate('put', { keyBytes: 16, valueBytes: 256 })];
      const load = {
        templates,
        nextKey: createKeyGenerator('random', keySpace),
        outstanding: 1,
        seconds: 0,
        warmup: 0,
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
