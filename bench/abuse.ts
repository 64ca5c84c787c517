/**
 * Measures how an abusive client affects a well-behaved one: its p99 during an attack, relative to its p99 on an idle
 * server and to its p99 next to a process that only burns CPU.
 *
 *   node dist/bench/abuse.js --rounds 3 --seconds 1 --only reset
 *
 *   --rounds N      rounds of the quiet, busy and attack phases; samples are pooled   (default 3)
 *   --seconds N     duration of each phase                                            (default 1)
 *   --only REGEXP   attacks whose name matches
 *   --nice N        nice value of the attacking process                               (default 19)
 *
 * A separate process repeats the attack sequentially, while the well-behaved client runs four loops of sequential
 * calls. A real attacker has a separate machine. Here it shares the CPUs with the server and the client, so it runs at
 * low priority. The `busy` phase measures the cost of that sharing alone, with a process that only burns CPU at the
 * same priority. The output includes the attacks completed per second.
 *
 * There are also three harmless neighbors: one puts as fast as it can, one reads large values, and one never contacts
 * the server but sends megabytes to itself over loopback, which loads the shared kernel.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Histogram } from '../src/load/histogram.js';
import { QUICK_ATTACKS, SLOW_ATTACKS } from '../test/host/abuse/attacks.js';
import { AbuseFixture, GoodClient, largeKey } from '../test/host/abuse/fixture.js';
import { GrpcClient } from '../test/support/grpc-client.js';
import { encodeMessage } from '../test/support/messages.js';

interface Workload {
  readonly name: string;
  run(endpoint: string, tlsEndpoint: string, hasty: boolean): Promise<unknown>;
}

const put = encodeMessage('PutRequest', { key: Buffer.from('neighbor'), value: Buffer.alloc(200) });
const large = encodeMessage('RangeRequest', { key: largeKey });

/** Pause after killing the other process, so that its cleanup is not measured. */
const SETTLE_MS = 200;

const busy: Workload = { name: 'busy', run: async () => burn() };

/** Workloads that are not attacks. */
const neighbors: readonly Workload[] = [
  { name: 'neighbor: puts, 100 at a time', run: endpoint => callForever(endpoint, 100, 'Put', put) },
  { name: 'neighbor: sends megabytes to itself', run: () => sendToItself() },
  { name: 'neighbor: reads large values', run: endpoint => callForever(endpoint, 4, 'Range', large) },
];
const all: readonly Workload[] = [...neighbors, ...QUICK_ATTACKS, ...SLOW_ATTACKS];

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '1' },
      nice: { type: 'string', default: '19' },
      only: { type: 'string', default: '.' },
      attack: { type: 'string' },
      endpoints: { type: 'string', default: '' },
    },
  });
  if (values.attack !== undefined) return repeatWorkload(values.attack, values.endpoints.split(','));
  const names = all.map(({ name }) => name).filter(name => new RegExp(values.only).test(name));
  const seconds = Number(values.seconds);
  const fixture = await AbuseFixture.start();
  let latencies = new Histogram();
  const good = await GoodClient.start(fixture.endpoint, latencyMs => latencies.record(latencyMs));
  const measure = async (into: Histogram): Promise<void> => {
    latencies = into;
    await delay(seconds * 1_000);
    latencies = new Histogram();
  };
  await measure(new Histogram());
  process.stdout.write('p99 ms: quiet   busy   attack   : quiet   : busy   calls   failed   rounds/s   attack\n');
  const within = { quiet: 0, busy: 0 };
  for (const name of names) {
    const seen = { quiet: new Histogram(), busy: new Histogram(), attack: new Histogram() };
    let attacks = 0;
    for (let round = 0; round < Number(values.rounds); round++) {
      await measure(seen.quiet);
      for (const [workload, into] of [
        [busy.name, seen.busy],
        [name, seen.attack],
      ] as const) {
        const other = await startOther(workload, values.nice, [fixture.endpoint, fixture.tlsEndpoint]);
        let done = 0;
        other.stdout?.on('data', (dots: Buffer) => {
          done += dots.length;
        });
        await measure(into);
        if (into === seen.attack) attacks += done;
        other.kill('SIGKILL');
        await once(other, 'close');
        await delay(SETTLE_MS);
      }
    }
    const p99 = { quiet: 0, busy: 0, attack: 0 };
    for (const kind of ['quiet', 'busy', 'attack'] as const) p99[kind] = seen[kind].quantile(0.99);
    for (const kind of ['quiet', 'busy'] as const) if (p99.attack <= 2 * p99[kind]) within[kind] += 1;
    const cells = [
      p99.quiet.toFixed(2).padStart(13),
      p99.busy.toFixed(2).padStart(6),
      p99.attack.toFixed(2).padStart(8),
      (p99.attack / p99.quiet).toFixed(2).padStart(9),
      (p99.attack / p99.busy).toFixed(2).padStart(8),
      String(seen.attack.count).padStart(7),
      String(good.failures.length).padStart(8),
      (attacks / (Number(values.rounds) * seconds)).toFixed(1).padStart(10),
    ];
    process.stdout.write(`${cells.join(' ')}   ${name}\n`);
  }
  process.stdout.write(`of ${names.length}, within twice the p99 of quiet: ${within.quiet}, of busy: ${within.busy}\n`);
  await good.stop();
  await fixture.end();
}

/** Starts a workload in a child process and resolves once it runs. The child prints a dot per iteration. */
async function startOther(name: string, nice: string, endpoints: readonly string[]): Promise<ChildProcess> {
  const program = fileURLToPath(import.meta.url);
  const command = [process.execPath, program, '--attack', name, '--endpoints', endpoints.join(',')];
  const other = spawn('nice', ['-n', nice, ...command], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(other.stdout, 'data');
  return other;
}

/** Repeats a workload until the process is killed. */
async function repeatWorkload(name: string, [endpoint = '', tlsEndpoint = '']: readonly string[]): Promise<void> {
  const workload = [busy, ...all].find(one => one.name === name);
  process.stdout.write('begins\n');
  for (; workload !== undefined; process.stdout.write('.')) await workload.run(endpoint, tlsEndpoint, true);
}

/** Sends data to itself over loopback as fast as the kernel allows, and discards it. */
async function sendToItself(): Promise<never> {
  const server = createServer(socket => socket.resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const megabyte = Buffer.alloc(1024 * 1024);
  for (;;) if (!client.write(megabyte)) await once(client, 'drain');
}

function burn(): never {
  for (;;);
}

/** Keeps `loops` calls in flight forever. */
async function callForever(endpoint: string, loops: number, method: string, message: Uint8Array): Promise<void> {
  const client = await GrpcClient.connect(endpoint);
  const loop = async (): Promise<void> => {
    for (;;) await client.unary(`/etcdserverpb.KV/${method}`, message);
  };
  await Promise.all(Array.from({ length: loops }, loop));
}

await main();
