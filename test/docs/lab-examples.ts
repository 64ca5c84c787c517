/** Runs the example tests in docs/lab.md as written. The first line of each gives its file name and command. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { KVORUM, runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { pages } from './pages.js';

/** All blocks of the page. */
export const blocks = pages.find(({ path }) => path === 'docs/lab.md')?.blocks ?? [];

/** Debian's golang-etcd-server-dev provides the etcd 3.4 client, under its old import path. */
export const GO_SOURCES = '/usr/share/gocode';
export const GO_VARIABLES = { GO111MODULE: 'off', GOPATH: GO_SOURCES };

export function withDebianImports(source: string): string {
  return source.replaceAll('go.etcd.io/etcd/client/v3', 'go.etcd.io/etcd/clientv3');
}

interface ExampleOptions {
  /** Paths of programs that are not on the PATH. */
  readonly programs?: Readonly<Record<string, string>>;
  readonly variables?: Readonly<Record<string, string>>;
  readonly edit?: (text: string) => string;
}

/** Writes the example in `language` to its file and runs it against a cluster. */
export async function runExample(
  t: TestContext,
  language: string,
  { programs = {}, variables = {}, edit = text => text }: ExampleOptions = {},
): Promise<void> {
  const text =
    blocks.find(block => block.language === language && block.settings.get('not-run') === 'file')?.text ?? '';
  const [, name = '', words = ''] = /^(?:#|\/\/) (\S+): kvorum exec --lab -- (.*)$/m.exec(text) ?? [];
  assert.ok(name !== '', `docs/lab.md has no ${language} example whose first line gives its command`);
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, name), edit(text));
  const bin = join(directory, 'bin');
  mkdirSync(bin);
  const kvorum = `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`;
  writeFileSync(join(bin, 'kvorum'), kvorum, { mode: 0o755 });
  const [program = '', ...args] = words.split(' ');
  const env = { ...variables, PATH: `${bin}:${process.env.PATH}` };
  const whole = ['exec', '--lab', '--', programs[program] ?? program, ...args];
  const { code, stdout, stderr } = await runKvorum(whole, { cwd: directory, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  assert.equal(code, 0, stdout + stderr);
}
