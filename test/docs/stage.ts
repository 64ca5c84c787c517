/**
 * Where the code blocks of the documentation run: a directory that looks like a checkout to shell commands, and like a
 * project with kvorum installed to programs.
 *
 *     checkout1/  … links to the repository's files; what commands write stays there
 *     project/    node_modules/kvorum, and every program in a file of its own, checked by the compiler all at once
 *     bin/        npm without installing, npx without looking around: `kvorum` is this one
 *
 * What a block leaves out is completed: an excerpt gets the names that it uses, and etcd's default ports stand for those
 * that are free here.
 */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import { environmentWithout, ownDirectory } from '../support/server-process.js';
import type { Block } from './pages.js';

/** Why blocks that say `not-run` are not: the only reasons there are. */
export const reasonsNotToRun: Readonly<Record<string, string>> = {
  ci: 'a recipe for a CI service',
  damage: 'needs damaged members; test/cli/member-rebuild.test.ts runs these commands',
  docker: 'needs a Docker daemon',
  file: 'a file, which another test reads',
  long: 'measures for minutes',
  machines: 'needs an etcd on machines of its own',
  packing: 'changes the checkout and a project beside it',
  runner: 'test/package/long-runners.test.ts does the same in projects of their own',
  suite: 'runs tests, as this does',
};

/** Ports in the documentation, and those that stand for them while a block runs. */
export type Ports = ReadonlyMap<string, number>;

/** Test runners that blocks are written for (`with=jest`): the program, its arguments, and what test files are called. */
export const runners: Readonly<Record<string, { program: string; flags: readonly string[]; ending: string }>> = {
  jest: { program: 'bin/jest.js', flags: ['--rootDir', '.'], ending: '.test.cjs' },
  mocha: { program: 'bin/mocha.js', flags: [], ending: '.test.mjs' },
  vitest: { program: 'vitest.mjs', flags: ['run'], ending: '.test.ts' },
};

/** Names that excerpts use without saying where they come from. */
const given = ['cluster', 'client', 'endpoints'];
const imported = ['startCluster', 'connect'];

export interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

export class Stage {
  readonly #path: string;
  readonly #project: string;
  readonly #bin: string;
  readonly #running = new Set<ChildProcess>();
  #checkouts = 0;
  readonly #remove: () => Promise<void>;

  private constructor(path: string, remove: () => Promise<void>) {
    this.#path = path;
    this.#project = join(path, 'project');
    this.#bin = join(path, 'bin');
    this.#remove = remove;
    process.once('exit', () => {
      for (const child of this.#running) signal(child, 'SIGKILL');
    });
  }

  static async open(): Promise<Stage> {
    const { path, remove } = await ownDirectory('kvorum-docs-');
    const stage = new Stage(path, remove);
    mkdirSync(join(stage.#project, 'node_modules'), { recursive: true });
    symlinkSync(packageRoot, join(stage.#project, 'node_modules', 'kvorum'));
    symlinkSync(join(packageRoot, 'node_modules', '@types'), join(stage.#project, 'node_modules', '@types'));
    writeFileSync(join(stage.#project, 'package.json'), '{ "type": "module" }\n');
    stage.#makePrograms();
    return stage;
  }

  /** Ends what still runs, and leaves nothing behind. */
  async close(): Promise<void> {
    for (const child of this.#running) signal(child, 'SIGKILL');
    await this.#remove();
  }

  /** A directory that shell commands take for a fresh checkout. */
  checkout(): string {
    this.#checkouts += 1;
    const directory = join(this.#path, `checkout${this.#checkouts}`);
    mkdirSync(directory);
    for (const name of readdirSync(packageRoot).filter(entry => !/^\.git|\.data$/.test(entry))) {
      symlinkSync(join(packageRoot, name), join(directory, name));
    }
    return directory;
  }

  #makePrograms(): void {
    const { bin } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { bin: object };
    const own = Object.entries(bin).map(([name, file]) => [
      name,
      `exec '${process.execPath}' '${join(packageRoot, file)}' "$@"`,
    ]);
    const programs = {
      ...Object.fromEntries(own),
      npx: 'exec "$@"',
      // What is to be installed is there.
      npm: `case "$1" in ci|install) exit 0;; esac\nPATH=\${PATH#*:} exec npm "$@"`,
    };
    mkdirSync(this.#bin);
    for (const [name, script] of Object.entries(programs)) {
      writeFileSync(join(this.#bin, name), `#!/bin/sh\n${script}\n`);
      chmodSync(join(this.#bin, name), 0o755);
    }
  }

  /**
   * Writes each program to a file and has the compiler check them. Resolves with their paths as JavaScript; rejects with
   * what the compiler said, by the blocks' places.
   */
  async compile(blocks: readonly Block[], ports: Ports): Promise<Map<Block, string>> {
    const files = new Map<Block, string>();
    const scope = 'globalThis as unknown as { cluster: Cluster }';
    writeFileSync(
      join(this.#project, 'given.ts'),
      `import type { Cluster } from 'kvorum';\nexport const { cluster } = ${scope};\n` +
        'export const client = cluster.client();\nexport const { endpoints } = cluster;\n',
    );
    // It is not there while the compiler looks.
    writeFileSync(join(this.#project, 'others.d.ts'), "declare module 'vitest';\n");
    for (const block of blocks) {
      const name = block.place.replace(/\W+/g, '-');
      const text = withPorts(completed(block.text), ports);
      const runner = runners[block.settings.get('with') ?? ''];
      if (runner !== undefined) {
        files.set(block, join(this.#project, `${name}${runner.ending}`));
        writeFileSync(files.get(block) as string, text);
        continue;
      }
      const isTyped = block.language === 'ts';
      writeFileSync(join(this.#project, `${name}.${isTyped ? 'ts' : 'js'}`), text);
      files.set(block, join(this.#project, isTyped ? 'out' : '', `${name}.js`));
    }
    const compilerOptions = {
      ...{ target: 'es2022', module: 'nodenext', strict: true, skipLibCheck: true, types: ['node'] },
      ...{ lib: ['es2023', 'esnext.disposable'], rootDir: '.', outDir: 'out' },
    };
    writeFileSync(join(this.#project, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.ts'] }));
    const compiler = join(packageRoot, 'node_modules', '.bin', 'tsc');
    await new Promise<void>((resolve, reject) => {
      execFile(compiler, ['-p', this.#project], (error, stdout) => (error === null ? resolve() : reject(stdout)));
    });
    return files;
  }

  /** Lets programs import a package that lies elsewhere. */
  link(name: string, path: string): void {
    symlinkSync(path, join(this.#project, 'node_modules', name));
  }

  /** Runs a program or a shell block to its end, or, with `until`, until it has printed that and then ended in order. */
  async run(command: readonly string[], directory: string, variables: NodeJS.ProcessEnv, until?: string) {
    const [program = '', ...flags] = command;
    const env: NodeJS.ProcessEnv = { ...environmentWithout('ETCD_'), ...variables };
    env.PATH = `${this.#bin}:${env.PATH}`;
    delete env.NODE_TEST_CONTEXT;
    // A group of its own: a terminal interrupts everything that a command has started.
    const child = spawn(program, flags, { cwd: directory, env, stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    this.#running.add(child);
    let output = '';
    let interrupted = false;
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text;
        if (until === undefined || interrupted || !output.includes(until)) return;
        interrupted = true;
        signal(child, 'SIGINT');
      });
    }
    const [code] = (await once(child, 'close')) as [number | null];
    this.#running.delete(child);
    if (until !== undefined && !interrupted) throw new Error(`ended before it printed "${until}":\n${output}`);
    return { code, output } satisfies Outcome;
  }
}

/** The text with each port replaced by the one that stands for it. */
export function withPorts(text: string, ports: Ports): string {
  return text.replace(/(?<=(?:127\.0\.0\.1|localhost):)\d+/g, port => String(ports.get(port) ?? port));
}

/** An excerpt with the names that it uses and does not make. */
function completed(text: string): string {
  if (/^import |\brequire\(/m.test(text)) return text;
  const missing = (names: readonly string[]): string[] =>
    names.filter(
      name => new RegExp(`\\b${name}\\b`).test(text) && !new RegExp(`(const|using|let) ${name}\\b`).test(text),
    );
  return (
    `import { ${missing(imported).join(', ')} } from 'kvorum';\n` +
    `import { ${missing(given).join(', ')} } from './given.js';\n${text}export {};\n`
  );
}

function signal(child: ChildProcess, name: NodeJS.Signals): void {
  try {
    process.kill(-(child.pid ?? 0), name);
  } catch {
    // It has ended meanwhile.
  }
}
