/**
 * Runs in jest's sandbox before each test file, for the preset and for the environment.
 *
 * jest loads every module again for each file. The cluster has to outlive the file, so this module loads kvorum and
 * jest-worker.ts outside of the sandbox. Tests that import kvorum get the same copy, and therefore the same error classes.
 */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { runInThisContext } from 'node:vm';

// The sandbox has its own `process`, which in jest 30 returns jest's `createRequire`.
const realProcess = runInThisContext('process') as NodeJS.Process;
const requireOutside = realProcess.getBuiltinModule('node:module').createRequire(import.meta.url);
const requireInside = createRequire(import.meta.url);

const { jest } = requireInside('@jest/globals') as { jest: { doMock(name: string, load: () => unknown): void } };
// The simulator's own code stays in the sandbox, whose globals it replaces. It finds the client in the shared chunks.
const chunks = readdirSync(fileURLToPath(new URL('../chunks', import.meta.url))).filter(name => name.endsWith('.js'));
for (const path of ['../index.js', '../client/index.js', ...chunks.map(name => `../chunks/${name}`)]) {
  jest.doMock(path, () => requireOutside(path));
}
(requireOutside('./jest-worker.js') as typeof import('./jest-worker.js')).installGlobals(globalThis, requireInside);
