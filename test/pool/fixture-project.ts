/** Sets up a copy of an example as docs/languages.md tells its reader to. */
import assert from 'node:assert/strict';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { pages } from '../docs/pages.js';
import { NPM_VARIABLES } from '../package/example.js';
import { runCommand } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

/** Left by a developer who ran the example in place. */
const GENERATED_FILES = ['kvorumtest', 'conftest.py', 'target', '.venv'];

const GUIDES = ['docs/languages.md', 'docs/installation.md'];

/** Returns the first code block of the guides that is in `language` and contains `text`. */
export function findBlock(language: string, text: string): string {
  const blocks = GUIDES.flatMap(guide => pages.find(({ path }) => path === guide)?.blocks ?? assert.fail(guide));
  const block = blocks.find(each => each.language === language && each.text.includes(text));
  return block?.text ?? assert.fail(`the guides have no ${language} block with ${text}`);
}

export class FixtureProject {
  readonly directory: string;
  /** The variables of every command. */
  readonly env: NodeJS.ProcessEnv;
  readonly #temporary: string;

  private constructor(t: TestContext) {
    this.directory = temporaryDirectory(t, { prefix: 'kvorum-test- ' });
    this.#temporary = temporaryDirectory(t);
    this.env = {
      ...NPM_VARIABLES,
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
      KVORUM_BIN: undefined,
      KVORUM_ETCD: undefined,
      TMPDIR: this.#temporary,
    };
  }

  /** Copies `examples/NAME`. */
  static async create(t: TestContext, name: string): Promise<FixtureProject> {
    const project = new FixtureProject(t);
    const filter = (path: string): boolean => !GENERATED_FILES.includes(basename(path));
    await cp(join(packageRoot, 'examples', name), project.directory, { recursive: true, filter });
    return project;
  }

  /** Copies a file or a folder of test/pool/suites/. */
  async addSuite(name: string, destination: string): Promise<void> {
    await cp(join(packageRoot, 'test/pool/suites', name), join(this.directory, destination), { recursive: true });
  }

  async write(name: string, text: string): Promise<void> {
    const path = join(this.directory, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text);
  }

  /** Runs a shell script, and returns both of its outputs. It must fail if and only if `fails` is set. */
  async run(script: string, { fails = false } = {}): Promise<string> {
    const options = { cwd: this.directory, env: this.env, timeoutMs: SLOW_STEP_TIMEOUT_MS };
    const { code, stdout, stderr } = await runCommand('/bin/sh', ['-ec', script], options);
    assert.equal(code !== 0, fails, `${script}\n${stdout}${stderr}`);
    return stdout + stderr;
  }

  /** Waits until the pools of the commands have removed their data. */
  async waitForCleanup(): Promise<void> {
    await eventually(
      () => listTemporaryFiles(this.#temporary).filter(name => name.startsWith('kvorum-')),
      names => names.length === 0,
    );
  }
}
