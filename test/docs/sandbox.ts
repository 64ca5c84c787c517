/** A project with the packed package, in which the code blocks of a manual are compiled and run. */
import assert from 'node:assert/strict';
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { runCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import type { Block } from './pages.js';

/** The allowed values of `not-run`, with their reasons. */
export const NOT_RUN_REASONS: Readonly<Record<string, string>> = {
  ci: 'a recipe for a CI service',
  damage: 'needs damaged members; test/cli/long-member.test.ts runs these commands',
  dev: 'test/docs/long-dev-script.test.ts runs these blocks in one project',
  docker: 'needs a Docker daemon',
  download: 'downloads from the internet; test/cli/kubernetes/system-install.test.ts uses a local server',
  example: 'test/package/long-go-operator-example.test.ts runs these blocks in examples/go-operator',
  file: 'a file, which another test reads',
  foreground: 'runs until it is interrupted; test/cli/dashboards/long-up.test.ts runs this command',
  languages: 'test/pool/long-fixtures.test.ts runs these blocks in the examples',
  long: 'a benchmark that takes minutes',
  machines: 'needs etcd on separate machines',
  packing: 'changes the checkout and a project next to it',
  reload: 'test/package/long-service-example.test.ts runs this block under Vite',
  runner: 'test/package/long-runners.test.ts runs equivalent code in separate projects',
  session: 'test/docs/long-etcd-under-kubernetes.test.ts runs these blocks in one shell',
  suite: 'runs the test suite itself',
  workload: 'test/package/long-workload-example.test.ts compiles and runs this file in its project',
};

/** Maps the ports in the documentation to the free ports that replace them. */
export type Ports = ReadonlyMap<string, number>;

/** Test runners for blocks such as `with=vitest`: the program, its arguments and the suffix of test files. */
export const RUNNERS: Readonly<Record<string, { program: string; flags: readonly string[]; suffix: string }>> = {
  vitest: { program: 'vitest.mjs', flags: ['run'], suffix: '.test.ts' },
};

/** Names that excerpts use without declaring them. */
const GIVEN = ['cluster', 'client', 'endpoints'];
const IMPORTED = ['startCluster', 'connect'];

interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

export class Sandbox {
  /** A copy of the manual's examples, which import the packed package. */
  readonly examples: string;
  /** The path of the packed `kvorum`. */
  readonly command: string;
  readonly #path: string;
  readonly #project: string;
  readonly #bin: string;
  #checkouts = 0;

  private constructor(path: string) {
    this.#path = path;
    this.#project = join(path, 'project');
    this.#bin = join(path, 'bin');
    this.examples = join(this.#project, 'examples');
    this.command = join(this.#bin, 'kvorum');
  }

  /** Creates a sandbox for the manual in `root`. It is removed when this process exits. */
  static async open(root = packageRoot): Promise<Sandbox> {
    const sandbox = new Sandbox(temporaryDirectory());
    await installPackage(sandbox.#project, 'module', ['@opentelemetry', '@types', 'etcd3', 'pino', 'prom-client']);
    const filter = (path: string): boolean => basename(path) !== 'node_modules';
    cpSync(join(root, 'examples'), sandbox.examples, { recursive: true, filter });
    sandbox.#makePrograms();
    return sandbox;
  }

  /** Returns the module that the blocks import. */
  loadPackage(): typeof import('kvorum') {
    return createRequire(join(this.#project, 'package.json'))('kvorum');
  }

  /** Creates a directory that looks like a fresh checkout to shell commands. */
  checkout(): string {
    this.#checkouts += 1;
    const directory = join(this.#path, `checkout${this.#checkouts}`);
    mkdirSync(directory);
    for (const name of readdirSync(packageRoot).filter(entry => !/^\.git|\.data$/.test(entry))) {
      symlinkSync(name === 'examples' ? this.examples : join(packageRoot, name), join(directory, name));
    }
    return directory;
  }

  #makePrograms(): void {
    const { bin } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { bin: object };
    const own = Object.entries(bin).map(([name, file]) => [
      name,
      `exec '${process.execPath}' '${join(this.#project, 'node_modules', 'kvorum', file)}' "$@"`,
    ]);
    const programs = {
      ...Object.fromEntries(own),
      npx: 'exec "$@"',
      // The dependencies are already installed.
      npm: `case "$1" in ci|install) exit 0;; esac\nPATH=\${PATH#*:} exec npm "$@"`,
    };
    mkdirSync(this.#bin);
    for (const [name, script] of Object.entries(programs)) {
      writeFileSync(join(this.#bin, name), `#!/bin/sh\n${script}\n`);
      chmodSync(join(this.#bin, name), 0o755);
    }
  }

  /**
   * Writes each program to a file and compiles them all. Resolves with the path of each block's JavaScript file, and
   * with its type errors.
   */
  async compile(
    blocks: readonly Block[],
    ports: Ports,
  ): Promise<{ files: Map<Block, string>; errors: Map<Block, string[]> }> {
    const files = new Map<Block, string>();
    const scope = 'globalThis as unknown as { cluster: Cluster }';
    writeFileSync(
      join(this.#project, 'given.ts'),
      `import type { Cluster } from 'kvorum';\nexport const { cluster } = ${scope};\n` +
        'export const client = cluster.client();\nexport const { endpoints } = cluster;\n',
    );
    // vitest is not installed at compile time.
    writeFileSync(join(this.#project, 'others.d.ts'), "declare module 'vitest';\n");
    for (const block of blocks) {
      const name = toFileName(block);
      const text = withPorts(addImports(block.text), ports);
      const runner = RUNNERS[block.settings.get('with') ?? ''];
      if (runner !== undefined) {
        files.set(block, join(this.#project, `${name}${runner.suffix}`));
        writeFileSync(files.get(block) as string, text);
        continue;
      }
      const isTyped = block.language === 'ts';
      writeFileSync(join(this.#project, `${name}.${isTyped ? 'ts' : 'js'}`), text);
      files.set(block, join(this.#project, isTyped ? 'out' : '', `${name}.js`));
    }
    const compilerOptions = {
      target: 'es2022',
      module: 'nodenext',
      strict: true,
      skipLibCheck: true,
      types: ['node'],
      lib: ['es2023', 'esnext.disposable'],
      rootDir: '.',
      outDir: 'out',
    };
    writeFileSync(join(this.#project, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.ts'] }));
    const compiler = join(packageRoot, 'node_modules', '.bin', 'tsc');
    const { code, stdout, stderr } = await runCommand(compiler, ['--pretty', 'false'], { cwd: this.#project });
    const lines = stdout.split('\n').filter(line => /^\S/.test(line));
    const errors = new Map(
      blocks.map(block => [block, lines.filter(line => line.startsWith(`${toFileName(block)}.`))]),
    );
    // No error may go unreported because it belongs to no block.
    assert.deepEqual(
      [[...errors.values()].flat().length, code === 0],
      [lines.length, lines.length === 0],
      stdout + stderr,
    );
    return { files, errors };
  }

  /** Makes the package at `path` importable as `name`. */
  link(name: string, path: string): void {
    symlinkSync(path, join(this.#project, 'node_modules', name));
  }

  /** Runs a command to completion. With `until`, sends SIGINT once it has printed that text, and waits for its exit. */
  async run(command: readonly string[], directory: string, variables: NodeJS.ProcessEnv, until?: string) {
    const [program = '', ...flags] = command;
    const env = { ...variables, PATH: `${this.#bin}:${variables.PATH ?? process.env.PATH}` };
    // Use a separate process group, so that SIGINT reaches all child processes, as in a terminal.
    const options = { cwd: directory, env, input: '', detached: true, timeoutMs: SLOW_STEP_TIMEOUT_MS };
    const running = startCommand(undefined, program, flags, options);
    let output = '';
    for (const stream of [running.child.stdout, running.child.stderr]) stream.on('data', chunk => (output += chunk));
    if (until !== undefined)
      await running.waitFor(until, () => output.includes(until)).finally(() => running.kill('SIGINT'));
    const { code } = await running.waitForExit();
    return { code, output } satisfies Outcome;
  }
}

function toFileName({ location }: Block): string {
  return location.replace(/\W+/g, '-');
}

/** Replaces the documented ports in `text`. */
export function withPorts(text: string, ports: Ports): string {
  return text.replace(/(?<=(?:127\.0\.0\.1|localhost):)\d+/g, port => String(ports.get(port) ?? port));
}

/** Adds imports for the names that an excerpt uses without declaring them. */
function addImports(text: string): string {
  if (/^import |\brequire\(/m.test(text)) return text;
  const missing = (names: readonly string[]): string[] =>
    names.filter(
      name => new RegExp(`\\b${name}\\b`).test(text) && !new RegExp(`(const|using|let) ${name}\\b`).test(text),
    );
  return (
    `import { ${missing(IMPORTED).join(', ')} } from 'kvorum';\n` +
    `import { ${missing(GIVEN).join(', ')} } from './given.js';\n${text}export {};\n`
  );
}
