/**
 * Measures every figure of docs/measurements.md, and rewrites that page, the README's figures and docs/benchmarks.json.
 *
 *     npm run measure
 *
 * Needs Linux, gcc and the real peers. After an interruption or a failed step, the same command measures the rest.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { moveTemporaryDirectoryToDisk } from '../../src/cli/bench/disk-directory.js';
import { describeMachine } from '../../src/cli/bench/machine.js';
import { temporaryDirectory } from '../../test/support/directory.js';
import { type EtcdBinaries, findEtcd } from '../../test/support/etcd.js';
import { KUBERNETES_BINARIES } from '../../test/support/kubernetes.js';
import { packageRoot } from '../../test/support/package-root.js';
import { PEERS_HINT } from '../../test/support/peers.js';
import { RESULTS_FILE, writePages } from '../docs/benchmarks.js';
import { runSteps } from './progress.js';
import { formatResults, type Setup } from './results.js';
import { listSteps } from './steps.js';

const PROGRESS_FILE = join(packageRoot, 'node_modules', '.cache', 'measure.json');
const INTERRUPTED = 130;

await main().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});

async function main(): Promise<void> {
  if (process.argv.length > 2) throw new Error(`unknown argument ${process.argv[2]}; the command has none`);
  const etcd = await findEtcd();
  if (etcd === undefined || KUBERNETES_BINARIES === undefined)
    throw new Error(`etcd or kube-apiserver is not installed; ${PEERS_HINT}`);
  prepareEnvironment(KUBERNETES_BINARIES);
  // An exit kills the running program, and removes the temporary directory.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(INTERRUPTED));
  const results = await runSteps(listSteps(etcd.server), {
    path: PROGRESS_FILE,
    readSetup: () => readSetup(etcd),
    log: line => console.error(`${new Date().toTimeString().slice(0, 8)}  ${line}`),
  });
  writeFileSync(RESULTS_FILE, formatResults(results));
  writePages();
  rmSync(PROGRESS_FILE);
  console.error('The pages have the new figures. Check that their text still agrees with them.');
}

/** Sets the variables that the programs inherit. */
function prepareEnvironment(kubernetesBinaries: string): void {
  moveTemporaryDirectoryToDisk();
  process.env.TMPDIR = temporaryDirectory(undefined, { prefix: 'kvorum-measure-' });
  // The Go fixture runs the `node` of the PATH.
  process.env.PATH = [dirname(process.execPath), process.env.PATH].join(delimiter);
  process.env.KUBEBUILDER_ASSETS = kubernetesBinaries;
  // Extra certificates would slow down the start of Node.js.
  delete process.env.NODE_EXTRA_CA_CERTS;
}

function readSetup(etcd: EtcdBinaries): Setup {
  const { cpus, cpuModel, memoryBytes, platform } = describeMachine(0, []);
  const library = join(packageRoot, 'dist', 'lib');
  const scripts = readdirSync(library, { recursive: true, encoding: 'utf8' }).filter(name => /\.[cm]?js$/.test(name));
  return {
    kvorum: KVORUM_VERSION,
    build: hash(scripts.sort().map(name => readFileSync(join(library, name)))),
    node: process.versions.node,
    etcd: etcd.version,
    host: hash([hostname()]),
    cpus,
    cpuModel,
    memoryBytes,
    platform,
  };
}

function hash(parts: readonly (string | Buffer)[]): string {
  const sha256 = createHash('sha256');
  for (const part of parts) sha256.update(part);
  return sha256.digest('hex').slice(0, 12);
}
