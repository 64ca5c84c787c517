/** Runs the code blocks of the README and the guides with the packed package. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDocument } from 'yaml';
import { runBlocks } from './blocks.js';
import { pages } from './pages.js';
import { NOT_RUN_REASONS, Sandbox } from './sandbox.js';

const sandbox = await Sandbox.open();

test('the code blocks of the documentation run as written', { concurrency: 2 }, t => runBlocks(t, sandbox, pages));

test('every skipped code block has a known reason, and skipped shell and YAML blocks are syntactically valid', async t => {
  const directory = sandbox.checkout();
  for (const block of pages.flatMap(page => page.blocks).filter(({ settings }) => settings.has('not-run'))) {
    const reason = NOT_RUN_REASONS[block.settings.get('not-run') as string];
    assert.ok(reason, `${block.location}: unknown not-run reason ${block.settings.get('not-run')}`);
    t.diagnostic(`${block.location} (${block.language}) is not run: ${reason}`);
    if (block.language === 'yaml') assert.deepEqual(parseDocument(block.text).errors, [], block.location);
    if (block.language !== 'sh') continue;
    const { code, output } = await sandbox.run(['/bin/sh', '-nc', block.text], directory, {});
    assert.equal(code, 0, `${block.location}: ${output}`);
  }
});
