/**
 * Runs in jest's sandbox before each test file, for the preset and for the environment.
 *
 * jest loads every module again for each file. The cluster has to outlive the file, so this module loads kvorum and
 * jest-worker.ts outside of the sandbox. Tests that import kvorum get the same copy, and therefore the same error classes.
 */
import { createRequire } from 'node:module';
import { runInThisContext } from 'node:vm';

// The sandbox has its own `process`, which in jest 30 returns jest's `createRequire`.
const realProcess = runInThisContext('process') as NodeJS.Process;
const requireOutside = realProcess.getBuiltinModule('node:module').createRequire(import.meta.url);
const requireInside = createRequire(import.meta.url);

const { jest } = requireInside('@jest/globals') as { jest: { setMock(name: string, module: unknown): void } };
for (const entry of ['../index.js', '../client/index.js']) jest.setMock(entry, requireOutside(entry));
(requireOutside('./jest-worker.js') as typeof import('./jest-worker.js')).installGlobals(globalThis, requireInside);
