/** Runs `kvorum dashboards --up` on a machine whose PATH has only the programs that a test installs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import type { ClusterOptions } from 'kvorum';
import { shellQuote } from '../../../src/host/data/files.js';
import { startTestCluster } from '../../support/cluster.js';
import { KVORUM, type RunningCommand, startCommand } from '../../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { requirePeer } from '../../support/peers.js';
import { eventually } from '../../support/wait.js';

/** A line that fake-programs.ts has logged. */
export interface LogEntry {
  readonly program: string;
  readonly pid?: number;
  readonly args?: readonly string[];
  /** Grafana's variables. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The files that Grafana has found. */
  readonly dashboards?: readonly string[];
  /** The Compose file. */
  readonly text?: string;
}

interface ComposeService {
  readonly image: string;
  readonly command: readonly string[];
  readonly volumes: readonly string[];
  readonly network_mode?: string;
  readonly ports?: readonly string[];
  readonly security_opt?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly configs?: readonly { source: string; target: string }[];
}

export interface ComposeFile {
  readonly services: { prometheus: ComposeService; grafana: ComposeService; relay?: ComposeService };
  readonly configs: Readonly<Record<string, { content: string }>>;
}

const FAKE_PROGRAMS = fileURLToPath(new URL('fake-programs.js', import.meta.url));

export class Machine {
  /** Its name has characters that shells, Compose, Grafana and Prometheus interpret. */
  readonly root: string;
  readonly env: NodeJS.ProcessEnv;
  /** A command that runs `kvorum`, whose arguments follow it. */
  wrapper: readonly string[] = [];
  readonly #runs: Run[] = [];

  constructor(t: TestContext) {
    t.after(() => Promise.all(this.#runs.map(run => run.stop('SIGTERM'))));
    this.root = join(temporaryDirectory(t), "up $HOME [it's]");
    this.env = { PATH: this.at('bin'), TMPDIR: this.at('tmp'), FAKE_LOG: this.at('log') };
    this.write('log', '');
    for (const folder of ['bin', 'tmp']) mkdirSync(this.at(folder));
  }

  at(...names: string[]): string {
    return join(this.root, ...names);
  }

  write(name: string, text: string): void {
    mkdirSync(dirname(this.at(name)), { recursive: true });
    writeFileSync(this.at(name), text, { mode: 0o755 });
  }

  /** Installs the real Prometheus behind a script that logs its process id. */
  installPrometheus(path: string): void {
    const log = `echo "{\\"program\\": \\"prometheus\\", \\"pid\\": $$}" >>"$FAKE_LOG"`;
    this.write('bin/prometheus', `#!/bin/sh\n${log}\nexec ${shellQuote(path)} "$@"\n`);
  }

  /** Installs the fake at `program`, its home at `home`, and a link on the PATH. */
  installGrafana(program = 'grafana/bin/grafana', home = 'grafana', plugins = 'data/plugins-bundled'): void {
    this.#installFake(program, 'grafana');
    this.write(`${home}/conf/defaults.ini`, '');
    this.write(`${home}/${plugins}/prometheus/plugin.json`, '{}');
    symlinkSync(this.at(program), this.at('bin', program.split('/').at(-1) as string));
  }

  /** `info` is the output of `docker info`. */
  installDocker(info: object, prometheus = '', name = 'docker'): void {
    this.#installFake(`bin/${name}`, 'docker');
    Object.assign(this.env, { FAKE_DOCKER_INFO: JSON.stringify(info), FAKE_PROMETHEUS: prometheus });
  }

  up(...flags: string[]): Run {
    const options = { cwd: this.root, env: this.env, inheritsEnv: false, detached: true };
    const [program, ...args] = [...this.wrapper, process.execPath, KVORUM, 'dashboards', '--up', ...flags];
    const run = new Run(startCommand(undefined, program as string, args, options));
    this.#runs.push(run);
    return run;
  }

  readLog(): LogEntry[] {
    const lines = readFileSync(this.at('log'), 'utf8').split('\n').slice(0, -1);
    return lines.map(line => JSON.parse(line) as LogEntry);
  }

  /** Waits for the first entry of a program. */
  async logged(program: string): Promise<LogEntry> {
    const find = (log: LogEntry[]) => log.find(entry => entry.program === program);
    return find(
      await eventually(
        () => this.readLog(),
        log => find(log) !== undefined,
      ),
    ) as LogEntry;
  }

  /** Returns the programs that still run, and the temporary files. */
  leftovers(): string[] {
    const running = this.readLog().filter(({ pid }) => pid !== undefined && isRunning(pid));
    return [...running.map(({ program }) => program), ...listTemporaryFiles(this.at('tmp'))];
  }

  #installFake(name: string, program: string): void {
    this.write(name, `#!/bin/sh\nexec ${[process.execPath, FAKE_PROGRAMS, program].map(shellQuote).join(' ')} "$@"\n`);
  }
}

export class Run {
  readonly #command: RunningCommand;

  constructor(command: RunningCommand) {
    this.#command = command;
  }

  get out(): string {
    return this.#command.stdout;
  }

  get error(): string {
    return this.#command.stderr;
  }

  /** Resolves with the exit code. */
  async waitForExit(): Promise<number | null> {
    return (await this.#command.waitForExit()).code;
  }

  /** Waits until the URLs are printed. */
  async ready(): Promise<this> {
    await this.#command.waitForLine('Ctrl-C', 'stdout');
    return this;
  }

  urlOf(server: 'Grafana' | 'Prometheus'): string {
    return new RegExp(`^${server} +(http://127\\.0\\.0\\.1:\\d+)`, 'm').exec(this.out)?.[1] ?? assert.fail(this.out);
  }

  /** Signals the command's process group, as a terminal does. */
  async stop(signal: NodeJS.Signals): Promise<number | null> {
    return (await this.#command.stop(signal)).code;
  }

  async query(expression: string): Promise<{ metric: Record<string, string>; value: [number, string] }[]> {
    const response = await fetch(`${this.urlOf('Prometheus')}/api/v1/query?query=${encodeURIComponent(expression)}`);
    return ((await response.json()) as { data: { result: [] } }).data.result;
  }

  /** Waits until a query returns exactly these samples, each as `JOB INSTANCE VALUE`. */
  async untilSamples(expression: string, expected: readonly string[]): Promise<void> {
    const readSamples = async () =>
      (await this.query(expression)).map(({ metric, value }) => `${metric.job} ${metric.instance} ${value[1]}`);
    await eventually(readSamples, found => isDeepStrictEqual(found.sort(), expected.toSorted()));
  }

  /** Waits until Prometheus has exactly these targets, each as `MEMBER INSTANCE UP`. */
  async untilTargets(expected: readonly string[]): Promise<void> {
    const readTargets = async () =>
      (await this.query('up{job="etcd"}')).map(
        ({ metric, value }) => `${metric.member} ${metric.instance} ${value[1]}`,
      );
    await eventually(readTargets, found => isDeepStrictEqual(found.sort(), expected.toSorted()));
  }
}

/** Returns the targets of members that are all up or all down, for {@link Run.untilTargets}. */
export function targetsOf(members: readonly { name: string; endpoint: string }[], up: 0 | 1 = 1): string[] {
  return members.map(({ name, endpoint }) => `${name} ${endpoint.replace(/^\w+:\/\//, '')} ${up}`);
}

/** Starts a service that responds with the text of a path in `pages`, or with status 404. Returns its `HOST:PORT`. */
export async function startService(t: TestContext, pages: Readonly<Record<string, string>>): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    response.writeHead(url in pages ? 200 : 404, { 'content-type': 'text/plain; version=0.0.4' }).end(pages[url]);
  });
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A zombie has exited, even if the machine has no init process that reaps it. */
function isRunning(pid: number): boolean {
  try {
    return !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch {
    return false;
  }
}

/** Runs `body` on a machine that has Prometheus, and a cluster in the default data directory. */
export function testWithCluster(
  title: string,
  options: ClusterOptions,
  body: (context: Awaited<ReturnType<typeof setUp>>, t: TestContext) => Promise<void>,
): void {
  test(title, async t => {
    const prometheus = requirePeer(t, 'prometheus');
    if (prometheus !== undefined) await body(await setUp(t, prometheus, options), t);
  });
}

export async function setUp(t: TestContext, prometheus: string, options: ClusterOptions) {
  const machine = new Machine(t);
  machine.installPrometheus(prometheus);
  const cluster = await startTestCluster(t, { members: 1, dataDir: machine.at('kvorum.data'), ...options });
  return { machine, cluster, prometheus };
}
