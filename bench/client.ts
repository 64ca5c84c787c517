/**
 * Compares kvorum's client with npm's etcd3: throughput, the client's CPU time, and the size of a bundle.
 *
 *     node dist/bench/client.js [--pairs 5] [--seconds 2] [--server kvorum|etcd] [--only TEXT]
 *
 * The server is a separate process with three members. Each measurement runs in a new client process, after a warm-up,
 * and the libraries alternate. CPU time is that of the whole client process, including its garbage collector. Prints a
 * Markdown table with each library's median and the median of the per-pair ratios.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { count, median } from '../src/cli/bench/numbers.js';
import { packageRoot } from '../test/support/package-root.js';

/** The operations of a client library that are measured. */
interface Client {
  put(key: string, value: string): PromiseLike<unknown>;
  get(key: string): PromiseLike<unknown>;
  /** Watches the history from its start, and resolves after its last event. */
  replayHistory(): Promise<void>;
  close(): void;
}

interface Scenario {
  readonly unit: 'call' | 'event';
  readonly callers: number;
  /** Resolves with the number of calls or events that it has completed. */
  run(client: Client, key: string): Promise<number>;
}

interface Measurement {
  readonly perSecond: number;
  readonly cpuMicros: number;
}

const KEYS = 1_000;
const VALUE = 'v'.repeat(100);
const HISTORY = { prefix: 'history/', events: 20_000 } as const;
const PUTS_PER_TXN = 100;
/** Enough for V8 to optimize both libraries. A count, so that the slower library is not less optimized when measured. */
const WARM_UP = { call: { operations: 10_000, callers: 100 }, event: { operations: 60_000, callers: 1 } } as const;

const LIBRARIES = {
  kvorum: { open: openKvorum, entry: "export { connect } from 'kvorum/client';" },
  etcd3: { open: openEtcd3, entry: "export { Etcd3 } from 'etcd3';" },
} as const;
type Library = keyof typeof LIBRARIES;

const put: Scenario['run'] = async (client, key) => {
  await client.put(key, VALUE);
  return 1;
};
const get: Scenario['run'] = async (client, key) => {
  if ((await client.get(key)) !== VALUE) throw new Error(`${key} has the wrong value`);
  return 1;
};
const watch: Scenario['run'] = async client => {
  await client.replayHistory();
  return HISTORY.events;
};

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'put, 1 caller': { unit: 'call', callers: 1, run: put },
  'put, 100 callers': { unit: 'call', callers: 100, run: put },
  'get, 1 caller': { unit: 'call', callers: 1, run: get },
  'get, 100 callers': { unit: 'call', callers: 100, run: get },
  watch: { unit: 'event', callers: 1, run: watch },
};

const { values: flags } = parseArgs({
  options: {
    pairs: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '2' },
    server: { type: 'string', default: 'kvorum' },
    only: { type: 'string', default: '' },
    // The flags of a client process, which runs the scenario that `only` names.
    client: { type: 'string' },
    endpoint: { type: 'string', default: '' },
  },
});

if (flags.client === undefined) await compare();
else console.log(JSON.stringify(await measure(flags.client as Library, SCENARIOS[flags.only] as Scenario)));

async function openKvorum(endpoint: string): Promise<Client> {
  const { connect } = await import('kvorum/client');
  const client = connect({ endpoints: endpoint });
  return {
    put: (key, value) => client.put(key, value),
    get: async key => (await client.get(key))?.value,
    async replayHistory() {
      let events = 0;
      for await (const _ of client.watch({ prefix: HISTORY.prefix }, { startRevision: 1 })) {
        if (++events === HISTORY.events) return;
      }
    },
    close: () => client.close(),
  };
}

async function openEtcd3(endpoint: string): Promise<Client> {
  const { Etcd3 } = await import('etcd3');
  const client = new Etcd3({ hosts: endpoint });
  return {
    put: (key, value) => client.put(key).value(value).exec(),
    get: key => client.get(key).string(),
    async replayHistory() {
      const watcher = client.watch().prefix(HISTORY.prefix).startRevision('1').watcher();
      let events = 0;
      watcher.on('put', () => {
        if (++events === HISTORY.events) void watcher.cancel();
      });
      await once(watcher, 'end');
    },
    close: () => client.close(),
  };
}

async function measure(library: Library, { unit, callers, run }: Scenario): Promise<Measurement> {
  const client = await LIBRARIES[library].open(flags.endpoint);
  let operations = 0;
  const runWhile = async (concurrency: number, condition: () => boolean): Promise<void> => {
    const runCaller = async (caller: number): Promise<void> => {
      for (let i = caller; condition(); i += concurrency) {
        const completed = await run(client, `key/${i % KEYS}`);
        operations += completed;
      }
    };
    await Promise.all(Array.from({ length: concurrency }, (_, caller) => runCaller(caller)));
  };
  await runWhile(WARM_UP[unit].callers, () => operations < WARM_UP[unit].operations);
  operations = 0;
  const cpuBefore = process.cpuUsage();
  const startedMs = performance.now();
  const endMs = startedMs + Number(flags.seconds) * 1_000;
  await runWhile(callers, () => performance.now() < endMs);
  const tookMs = performance.now() - startedMs;
  const { user, system } = process.cpuUsage(cpuBefore);
  client.close();
  return { perSecond: (operations * 1_000) / tookMs, cpuMicros: (user + system) / operations };
}

async function compare(): Promise<void> {
  const { server, only } = flags;
  const names = Object.keys(SCENARIOS).filter(name => name.includes(only));
  if (server !== 'kvorum' && server !== 'etcd') throw new Error(`--server must be kvorum or etcd: ${server}`);
  if (names.length === 0) throw new Error(`--only must be a part of one of: ${Object.keys(SCENARIOS).join('; ')}`);
  if (!(Number(flags.pairs) >= 1 && Number(flags.seconds) > 0))
    throw new Error('--pairs and --seconds must be positive');
  const { startSubject } = await import('../test/support/subject.js');
  const subject = await startSubject(server, { members: 3 });
  try {
    const endpoint = subject.endpoints[0] as string;
    await writeKeys(endpoint);
    console.log(`Node.js ${process.versions.node}, ${subject.name} with 3 members, medians of ${flags.pairs} pairs\n`);
    console.log('| Measurement | kvorum | etcd3 | Ratio |\n| --- | --: | --: | --: |');
    for (const name of names) await compareScenario(name, endpoint);
  } finally {
    await subject.stop();
  }
  printRow('bundle, minified: KiB', [[await measureBundleKib('kvorum'), await measureBundleKib('etcd3')]]);
}

async function writeKeys(endpoint: string): Promise<void> {
  const { connect } = await import('kvorum/client');
  using client = connect({ endpoints: endpoint });
  const writeAll = async (prefix: string, count: number): Promise<void> => {
    for (let first = 0; first < count; first += PUTS_PER_TXN) {
      const keys = Array.from({ length: PUTS_PER_TXN }, (_, i) => `${prefix}${first + i}`);
      await client.txn({ success: keys.map(key => ({ put: key, value: VALUE })) });
    }
  };
  await writeAll('key/', KEYS);
  await writeAll(HISTORY.prefix, HISTORY.events);
}

async function compareScenario(name: string, endpoint: string): Promise<void> {
  const args = [fileURLToPath(import.meta.url), '--only', name, '--seconds', flags.seconds, '--endpoint', endpoint];
  const pairs: Record<Library, Measurement>[] = [];
  for (let i = 0; i < Number(flags.pairs); i++) {
    const pair = {} as Record<Library, Measurement>;
    for (const library of i % 2 === 0 ? (['kvorum', 'etcd3'] as const) : (['etcd3', 'kvorum'] as const)) {
      const { stdout } = await promisify(execFile)(process.execPath, [...args, '--client', library]);
      pair[library] = JSON.parse(stdout) as Measurement;
    }
    pairs.push(pair);
  }
  const { unit } = SCENARIOS[name] as Scenario;
  const select = (key: keyof Measurement) => pairs.map(({ kvorum, etcd3 }) => [kvorum[key], etcd3[key]] as const);
  printRow(`${name}: ${unit}s/s`, select('perSecond'));
  printRow(`${name}: µs of CPU per ${unit}`, select('cpuMicros'));
}

async function measureBundleKib(library: Library): Promise<number> {
  const { build } = await import('esbuild');
  const stdin = { contents: LIBRARIES[library].entry, resolveDir: packageRoot };
  // Without this repository's tsconfig.json, the entry resolves to the published file instead of the source.
  const settings = { bundle: true, minify: true, platform: 'node', tsconfigRaw: {} } as const;
  const { outputFiles } = await build({ stdin, ...settings, write: false });
  return outputFiles.reduce((bytes, { contents }) => bytes + contents.length, 0) / 1_024;
}

function printRow(title: string, pairs: readonly (readonly [kvorum: number, etcd3: number])[]): void {
  const medians = [0, 1].map(side => count(median(pairs.map(pair => pair[side] as number))));
  const ratio = median(pairs.map(([kvorum, etcd3]) => kvorum / etcd3));
  console.log(`| ${title} | ${medians.join(' | ')} | ${ratio.toFixed(2)} |`);
}
