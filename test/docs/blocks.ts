/**
 * Runs the code blocks of a manual as written. pages.ts describes the blocks' annotations.
 *
 *     excerpts, commands      sequentially, against one shared cluster
 *     programs, servers       two at a time, concurrently with the above; they start their own clusters
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { format } from 'node:util';
import type { Cluster } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { certificates } from '../support/certificates.js';
import { withTestDefaults } from '../support/cluster.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT } from '../support/kubernetes.js';
import { missingPeer, requirePackage, requirePeer } from '../support/peers.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import type { Block, Page } from './pages.js';
import { type Ports, RUNNERS, type Sandbox, withPorts } from './sandbox.js';

const DOCUMENTED_PORTS = ['2379', '22379', '32379'];

const isProgram = ({ language }: Block): boolean => language === 'ts' || language === 'js';
const isCommand = ({ language }: Block): boolean => language === 'sh';
const mayRun = ({ settings }: Block): boolean => !settings.has('not-run');
/** Returns whether a block starts its own cluster instead of using the shared one. */
const isStandalone = (block: Block): boolean =>
  isProgram(block)
    ? /\b(startCluster|startKubernetes|useCluster|simulate)\(/.test(block.text)
    : block.settings.has('until') && block.settings.get('with') !== 'changes';

/** Decides the result of the test with this title from that of its code. */
export type Judge = (title: string, running: Promise<void>) => Promise<void>;

/** Adds a subtest for each block that can be compiled or run. `context` must allow two subtests at a time. */
export async function runBlocks(
  context: TestContext,
  sandbox: Sandbox,
  pages: readonly Page[],
  judge: Judge = (_, running) => running,
): Promise<void> {
  const blocks = pages.flatMap(page => page.blocks);
  // Blocks partition the leader, so the cluster needs the default election timeout.
  const options = withTestDefaults({ logLevel: 'silent', electionTimeoutMs: 1_000 });
  const cluster = await sandbox.loadPackage().startCluster(options);
  context.after(() => cluster.close());
  Object.assign(globalThis, { cluster });
  const ports = portsOf(cluster.endpoints);
  const shared = sandbox.checkout();
  // Blocks for test runners need the runner's types. test/package/long-runners.test.ts compiles equivalent code.
  // The workload example needs its own path aliases.
  const programs = blocks.filter(
    block => isProgram(block) && !/^(runner|workload)$/.test(block.settings.get('not-run') ?? ''),
  );
  const { files, errors } = await sandbox.compile(programs, ports);

  const runProgram = async (t: TestContext, block: Block): Promise<void> => {
    const file = files.get(block) as string;
    const name = block.settings.get('with');
    if (name !== undefined) return runTests(t, name, file);
    const directory = `${file}.d`;
    mkdirSync(directory);
    const variables = /kvorum\/kubernetes|\.kubernetes\b/.test(block.text) ? kubernetesVariables(t, directory) : {};
    if (variables === undefined) return;
    const { code, output } = await sandbox.run([process.execPath, file], directory, variables);
    assert.equal(code, 0, output);
    assertPrints(block, output);
  };
  const runTests = async (t: TestContext, name: string, file: string): Promise<void> => {
    const runner = RUNNERS[name];
    assert.ok(runner, `unknown test runner ${name}`);
    const program = await requirePackage(t, name, runner.program);
    if (program === undefined) return;
    sandbox.link(name, program.slice(0, -runner.program.length));
    const command = [process.execPath, program, ...runner.flags, basename(file)];
    const { code, output } = await sandbox.run(command, dirname(file), {});
    assert.equal(code, 0, output);
  };
  const runExcerpt = async (block: Block): Promise<void> => {
    const lines: string[] = [];
    const { log } = console;
    console.log = (...values: unknown[]) => lines.push(format(...values));
    try {
      await import(pathToFileURL(files.get(block) as string).href);
    } finally {
      console.log = log;
    }
    assertPrints(block, lines.join('\n'));
  };
  const runCommands = async (t: TestContext, block: Block): Promise<void> => {
    for (const peer of ['etcdctl', 'etcdutl', 'curl']) {
      if (block.text.includes(`${peer} `) && requirePeer(t, peer) === undefined) return;
    }
    const [own, directory] = isStandalone(block)
      ? [await allocatePorts(block.text), sandbox.checkout()]
      : [ports, shared];
    const known = await prepare(t, block, directory, own);
    if (known === undefined) return;
    const text = withPorts(block.text, known);
    const variables = isStandalone(block) ? serverVariables(block.text, own) : etcdctlVariables(text, own);
    const ofKubernetes = text.includes('--kubernetes') ? kubernetesVariables(t, directory) : {};
    if (ofKubernetes === undefined) return;
    const until = block.settings.get('until');
    const changing = setInterval(() => {
      if (block.settings.get('with') === 'changes') cluster.client().put('greeting', 'hello').catch(t.diagnostic);
    }, 100);
    const { code, output } = await sandbox
      .run(['/bin/sh', '-ec', `${etcdctlFunction}\n${text}`], directory, { ...variables, ...ofKubernetes }, until)
      .finally(() => clearInterval(changing));
    if (until === undefined) assert.equal(code, 0, output);
  };
  const check = async (t: TestContext, block: Block): Promise<void> => {
    if (isCommand(block)) return await runCommands(t, block);
    assert.deepEqual(errors.get(block), []);
    if (mayRun(block)) await (isStandalone(block) ? runProgram(t, block) : runExcerpt(block));
  };
  const run = (block: Block) => (t: TestContext) => judge(block.location, check(t, block));

  const running = blocks.filter(block => programs.includes(block) || (isCommand(block) && mayRun(block)));
  await Promise.all([
    context.test('against the shared cluster', async t => {
      for (const block of running.filter(each => !isStandalone(each))) {
        await t.test(block.location, run(block));
        await resetAuth(cluster);
      }
    }),
    context.test('with their own clusters', { concurrency: 2 }, async t => {
      await Promise.all(running.filter(isStandalone).map(block => t.test(block.location, run(block))));
    }),
  ]);
}

/** Returns the variables with which a block finds Kubernetes and kubectl, or undefined after skipping the test. */
function kubernetesVariables(t: TestContext, directory: string): NodeJS.ProcessEnv | undefined {
  if (KUBERNETES_BINARIES === undefined) return void missingPeer(t, 'kube-apiserver');
  return { ...KUBERNETES_ENVIRONMENT, PATH: `${process.env.PATH}:${KUBERNETES_BINARIES}`, KUBECACHEDIR: directory };
}

/** Disables auth and deletes all users and roles, for the next block. */
async function resetAuth(cluster: Cluster): Promise<void> {
  const { auth, user, role } = cluster.client();
  await auth.disable();
  for (const name of await user.list()) await user.delete(name);
  for (const name of await role.list()) await role.delete(name);
}

/** Asserts that the output contains the text of each comment that follows a console.log call. */
function assertPrints(block: Block, output: string): void {
  const lines = output.split('\n').map(line => line.trim());
  for (const [, expected = ''] of block.text.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)) {
    assert.ok(lines.includes(expected), `${block.location} should print "${expected}", but prints:\n${output}`);
  }
}

function portsOf(endpoints: readonly string[]): Ports {
  return new Map(endpoints.map((url, at) => [DOCUMENTED_PORTS[at] as string, Number(new URL(url).port)]));
}

/** Allocates free ports for the default ports and for those that a block mentions. */
async function allocatePorts(text: string): Promise<Ports> {
  const named = [...text.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => port as string);
  const all = [...new Set([...DOCUMENTED_PORTS, ...named])];
  const free = await freePorts(all.length);
  return new Map(all.map((port, at) => [port, free[at] as number]));
}

/** Returns the variables that set a server's listen URLs, unless the block sets them. */
function serverVariables(text: string, ports: Ports): NodeJS.ProcessEnv {
  if (text.includes('--listen-client-urls')) return {};
  const scheme = /tls|cert-file/.test(text) ? 'https' : 'http';
  const urls = DOCUMENTED_PORTS.map(port => `${scheme}://127.0.0.1:${ports.get(port)}`);
  return { ETCD_LISTEN_CLIENT_URLS: urls.join(',') };
}

/** On a busy machine a login takes longer than etcdctl waits by default. */
const ETCDCTL_TIMEOUTS = { ETCDCTL_COMMAND_TIMEOUT: '5m', ETCDCTL_DIAL_TIMEOUT: '5m' };
/** Some etcdctl subcommands set their deadline before reading these variables, so pass flags instead. */
const etcdctlFunction = `etcdctl() {
  env -u ${Object.keys(ETCDCTL_TIMEOUTS).join(' -u ')} etcdctl ${ETCDCTL_TIMEOUT_FLAGS.join(' ')} "$@"
}`;

/** Returns etcdctl's variables, including its endpoint unless the block sets one. */
function etcdctlVariables(text: string, ports: Ports): NodeJS.ProcessEnv {
  const endpoints = DOCUMENTED_PORTS.map(port => `127.0.0.1:${ports.get(port)}`);
  return {
    ...ETCDCTL_TIMEOUTS,
    ...(text.includes('--endpoints') ? {} : { ETCDCTL_ENDPOINTS: endpoints[0] as string }),
  };
}

/** Sets up a block's `with=` prerequisite. Returns undefined if it is unavailable and the test was skipped. */
async function prepare(t: TestContext, block: Block, directory: string, ports: Ports): Promise<Ports | undefined> {
  const wanted = block.settings.get('with');
  if (wanted === undefined || wanted === 'changes') return ports;
  if (wanted === 'certificates') {
    const { ca, of } = await certificates();
    const files = { 'server.pem': of.server.cert, 'server-key.pem': of.server.key, 'ca.pem': ca.cert };
    for (const [name, pem] of Object.entries(files)) writeFileSync(join(directory, name), pem);
    return ports;
  }
  assert.equal(wanted, 'etcd', `${block.location} has an unknown with= value`);
  if ((await requireEtcd(t)) === undefined) return undefined;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  return new Map([...ports, ['12379', Number((etcd.endpoints[0] as string).split(':')[1])]]);
}
