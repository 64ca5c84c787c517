/**
 * Every code block of the README and the guides runs as it is written: see pages.ts for how blocks say what they need.
 *
 *     excerpts, commands      one after the other, beside one cluster that all of them share
 *     programs, servers       two at a time beside those: they start clusters of their own
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { format } from 'node:util';
import type { Cluster } from 'kvorum';
import { certificates } from '../support/certificates.js';
import { startTestCluster } from '../support/cluster.js';
import { freePorts, requireEtcd, startEtcd } from '../support/etcd.js';
import { controlPatience } from '../support/patience.js';
import { requirePackage, requirePeer } from '../support/peers.js';
import { type Block, pages } from './pages.js';
import { type Ports, reasonsNotToRun, runners, Stage, withPorts } from './stage.js';

const documentedPorts = ['2379', '22379', '32379'];

/** Something waits for ever when it takes longer, on whatever machine. */
const patienceMs = 20 * 60_000;

const blocks = pages.flatMap(page => page.blocks);
const isProgram = ({ language }: Block): boolean => language === 'ts' || language === 'js';
const isCommand = ({ language }: Block): boolean => language === 'sh';
const mayRun = ({ settings }: Block): boolean => !settings.has('not-run');
/** Whether it needs no cluster but its own. */
const standsAlone = (block: Block): boolean =>
  isProgram(block)
    ? /\b(startCluster|useCluster|simulate)\(/.test(block.text)
    : block.settings.has('until') && block.settings.get('with') !== 'changes';

test('the code blocks of the documentation run as they are written', {
  concurrency: 2,
  timeout: patienceMs,
}, async context => {
  const stage = await Stage.open();
  context.after(() => stage.close());
  const cluster = await startTestCluster(context);
  Object.assign(globalThis, { cluster });
  const ports = portsOf(cluster.endpoints);
  const shared = stage.checkout();
  // A test runner's own types are there where test/package/long-runners.test.ts compiles the same.
  const programs = blocks.filter(block => isProgram(block) && block.settings.get('not-run') !== 'runner');
  const files = await stage.compile(programs, ports);

  const runProgram = async (t: TestContext, block: Block): Promise<void> => {
    const file = files.get(block) as string;
    const name = block.settings.get('with');
    if (name !== undefined) return runTests(t, name, file);
    const directory = `${file}.d`;
    mkdirSync(directory);
    const { code, output } = await stage.run([process.execPath, file], directory, {});
    assert.equal(code, 0, output);
    assertPrints(block, output);
  };
  const runTests = async (t: TestContext, name: string, file: string): Promise<void> => {
    const runner = runners[name];
    assert.ok(runner, `nobody knows the test runner ${name}`);
    const program = await requirePackage(t, name, runner.program);
    if (program === undefined) return;
    stage.link(name, program.slice(0, -runner.program.length));
    const command = [process.execPath, program, ...runner.flags, basename(file)];
    const { code, output } = await stage.run(command, dirname(file), {});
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
    for (const peer of ['etcdctl', 'curl']) {
      if (block.text.includes(`${peer} `) && requirePeer(t, peer) === undefined) return;
    }
    const [own, directory] = standsAlone(block) ? [await ownPorts(block.text), stage.checkout()] : [ports, shared];
    const known = await prepare(t, block, directory, own);
    if (known === undefined) return;
    const text = withPorts(block.text, known);
    const variables = standsAlone(block) ? listening(block.text, own) : asking(text, own);
    const until = block.settings.get('until');
    const changing = setInterval(() => {
      if (block.settings.get('with') === 'changes') cluster.client().put('greeting', 'hello').catch(t.diagnostic);
    }, 100);
    const { code, output } = await stage
      .run(['/bin/sh', '-ec', `${patientControl}\n${text}`], directory, variables, until)
      .finally(() => clearInterval(changing));
    if (until === undefined) assert.equal(code, 0, output);
  };
  const run = (block: Block) => (t: TestContext) =>
    isCommand(block) ? runCommands(t, block) : standsAlone(block) ? runProgram(t, block) : runExcerpt(block);

  const running = blocks.filter(block => mayRun(block) && (isProgram(block) || isCommand(block)));
  await Promise.all([
    context.test('beside one cluster', async t => {
      for (const block of running.filter(each => !standsAlone(each))) {
        await t.test(block.place, run(block));
        await forgetUsers(cluster);
      }
    }),
    context.test('with clusters of their own', { concurrency: 2 }, async t => {
      await Promise.all(running.filter(standsAlone).map(block => t.test(block.place, run(block))));
    }),
  ]);
});

test('what cannot run here is listed, and is right as far as can be said', async t => {
  const stage = await Stage.open();
  t.after(() => stage.close());
  const directory = stage.checkout();
  for (const block of blocks.filter(each => !mayRun(each))) {
    const reason = reasonsNotToRun[block.settings.get('not-run') as string];
    assert.ok(reason, `${block.place}: stage.ts knows no reason ${block.settings.get('not-run')}`);
    t.diagnostic(`${block.place} (${block.language}) is not run: ${reason}`);
    if (block.language === 'yaml') {
      const load = 'import sys, yaml; yaml.safe_load(sys.argv[1])';
      const { code, output } = await stage.run(['/usr/bin/python3', '-c', load, block.text], directory, {});
      assert.ok(code === 0 || output.includes('ModuleNotFoundError'), `${block.place}: ${output}`);
    }
    if (!isCommand(block)) continue;
    const { code, output } = await stage.run(['/bin/sh', '-nc', block.text], directory, {});
    assert.equal(code, 0, `${block.place}: ${output}`);
  }
});

/** The next block is to find no users. */
async function forgetUsers(cluster: Cluster): Promise<void> {
  const { auth, user, role } = cluster.client();
  await auth.disable();
  for (const name of await user.list()) await user.delete(name);
  for (const name of await role.list()) await role.delete(name);
}

/** A comment behind console.log is what it prints. */
function assertPrints(block: Block, output: string): void {
  const lines = output.split('\n').map(line => line.trim());
  for (const [, expected = ''] of block.text.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)) {
    assert.ok(lines.includes(expected), `${block.place} promises "${expected}", but prints:\n${output}`);
  }
}

function portsOf(endpoints: readonly string[]): Ports {
  return new Map(endpoints.map((url, at) => [documentedPorts[at] as string, Number(new URL(url).port)]));
}

/** Free ports for those that a block names, and for the default ones. */
async function ownPorts(text: string): Promise<Ports> {
  const named = [...text.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => port as string);
  const all = [...new Set([...documentedPorts, ...named])];
  const free = await freePorts(all.length);
  return new Map(all.map((port, at) => [port, free[at] as number]));
}

/** Where a server listens that a block starts without saying where. */
function listening(text: string, ports: Ports): NodeJS.ProcessEnv {
  if (text.includes('--listen-client-urls')) return {};
  const scheme = /tls|cert-file/.test(text) ? 'https' : 'http';
  const urls = documentedPorts.map(port => `${scheme}://127.0.0.1:${ports.get(port)}`);
  return { ETCD_LISTEN_CLIENT_URLS: urls.join(',') };
}

/** On a busy machine a login takes longer than etcdctl waits by default. */
const patience = { ETCDCTL_COMMAND_TIMEOUT: '5m', ETCDCTL_DIAL_TIMEOUT: '5m' };
/** Some verbs of etcdctl set their deadline before they read these variables, so it gets flags instead. */
const patientControl = `etcdctl() {
  env -u ${Object.keys(patience).join(' -u ')} etcdctl ${controlPatience.join(' ')} "$@"
}`;

/** Whom etcdctl asks in a block that does not say it. */
function asking(text: string, ports: Ports): NodeJS.ProcessEnv {
  const endpoints = documentedPorts.map(port => `127.0.0.1:${ports.get(port)}`);
  return { ...patience, ...(text.includes('--endpoints') ? {} : { ETCDCTL_ENDPOINTS: endpoints[0] as string }) };
}

/** Puts there what a block wants to find; undefined: it cannot be had, and the test is skipped. */
async function prepare(t: TestContext, block: Block, directory: string, ports: Ports): Promise<Ports | undefined> {
  const wanted = block.settings.get('with');
  if (wanted === undefined || wanted === 'changes') return ports;
  if (wanted === 'certificates') {
    const { ca, of } = await certificates();
    const files = { 'server.pem': of.server.cert, 'server-key.pem': of.server.key, 'ca.pem': ca.cert };
    for (const [name, pem] of Object.entries(files)) writeFileSync(join(directory, name), pem);
    return ports;
  }
  assert.equal(wanted, 'etcd', `${block.place} wants what nobody knows`);
  if ((await requireEtcd(t, '3.4')) === undefined) return undefined;
  const etcd = await startEtcd({ members: 1, version: '3.4' });
  t.after(() => etcd.stop());
  return new Map([...ports, ['12379', Number((etcd.endpoints[0] as string).split(':')[1])]]);
}
