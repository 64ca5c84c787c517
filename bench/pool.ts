/**
 * Measures how long a test waits for a reused cluster of `kvorum pool`, and whether the pool's memory grows.
 *
 *     node dist/bench/pool.js [tests]                                                                  default: 1000
 *
 * Every test writes 20 keys and a lease. For each fifth of the tests, prints the median and the p99 of the wait, and the
 * RSS of the pool. RSS needs Linux.
 */
import { connect } from 'kvorum';
import { readMemoryBytes } from '../src/runtime/proc.js';
import { borrow, startPool } from '../test/pool/pool-client.js';
import { median } from './samples.js';

const tests = Number(process.argv[2] ?? 1_000);
const { command, url } = await startPool(undefined, ['--max-clusters=1']);

/** Runs one test, and returns how long it has waited for its cluster. */
async function runTest(): Promise<number> {
  const startedMs = performance.now();
  const cluster = await borrow(url, {});
  const waitMs = performance.now() - startedMs;
  const client = connect({ endpoints: [...cluster.endpoints] });
  const lease = await client.leaseGrant({ ttlSeconds: 60 });
  await Promise.all(Array.from({ length: 20 }, (_, at) => client.put(`test/${at}`, 'value', { lease })));
  client.close();
  cluster.release();
  return waitMs;
}

console.log(`new cluster: ${(await runTest()).toFixed(0)} ms`);
for (let done = 0; done < tests; ) {
  const waits: number[] = [];
  for (; waits.length < tests / 5; done += 1) waits.push(await runTest());
  const p99Ms = waits.toSorted((a, b) => a - b)[Math.floor(waits.length * 0.99)] ?? 0;
  const mebibytes = ((readMemoryBytes(command.pid, 'VmRSS') ?? Number.NaN) / 2 ** 20).toFixed(0);
  console.log(`${done} tests: median ${median(waits).toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms, RSS ${mebibytes} MiB`);
}
command.child.stdin.end();
await command.waitForExit();
