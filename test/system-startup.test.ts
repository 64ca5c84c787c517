/**
 * Checks which packages a default start loads. Loading code dominates the start-up time, especially with three member
 * threads on few cores, so optional features must load their code lazily.
 *
 * The V8 coverage of a process lists every script of each of its threads.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from './support/directory.js';
import { needsPosix } from './support/platform.js';
import { startKvorumServer } from './support/server.js';

/** The expected packages, excluding those that are bundled. */
const expected = { main: ['koffi', 'pino'], member: [] } as const;

/** Only direct dependencies are checked. */
const { dependencies } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
  readonly dependencies: Record<string, string>;
};

/** Starts and stops a server, and returns the scripts that each of its threads loaded. */
async function scriptsOfStart(directory: string): Promise<string[][]> {
  const flags = ['--ephemeral', '--members', '1', '--listen-client-urls', 'http://127.0.0.1:0'];
  const { command } = await startKvorumServer(undefined, flags, { env: { NODE_V8_COVERAGE: directory } });
  assert.equal((await command.stop('SIGTERM')).code, 0);
  return readdirSync(directory).map(name => {
    const { result } = JSON.parse(readFileSync(join(directory, name), 'utf8')) as { result: { url: string }[] };
    return result.map(({ url }) => url).filter(url => url.startsWith('file:'));
  });
}

test('a default start loads only the packages that it needs', needsPosix('sends signals'), async context => {
  const threads = await scriptsOfStart(temporaryDirectory(context));
  assert.equal(threads.length, 2);
  for (const scripts of threads) {
    const thread = scripts.some(url => url.endsWith('/workers/member.js')) ? 'member' : 'main';
    const loaded = Object.keys(dependencies).filter(name =>
      scripts.some(url => url.includes(`/node_modules/${name}/`)),
    );
    assert.deepEqual(loaded, expected[thread], thread);
    assert.ok(!scripts.some(url => url.includes('/yaml-reader')), 'the reader of YAML key files was loaded');
    assert.ok(!scripts.some(url => url.includes('/chunks/openapi-')), "the lab's schemas were loaded");
  }
});
