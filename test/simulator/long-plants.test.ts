/** What the simulation is worth: each known mistake is found, by whom one expects. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../support/package-root.js';
import { plants } from './plants.js';

const program = join(packageRoot, 'dist', 'test', 'simulator', 'main.js');
/** Most are found in one of the first ten. */
const lives = '1000';

for (const [name, { by, life }] of Object.entries(plants)) {
  test(name, t => {
    const given = ['--plant', name, '--count', life === undefined ? lives : '1'];
    const { stdout, stderr } = spawnSync(process.execPath, [program, ...given], { encoding: 'utf8' });
    const [found = stdout + stderr, judge] = /found by (.+) with seed \d+.*/.exec(stdout) ?? [];
    t.diagnostic(found);
    assert.ok((by as readonly (string | undefined)[]).includes(judge), found);
  });
}
