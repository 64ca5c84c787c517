/** Selects the tests of an earlier release that use kvorum as a user's program does. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listTestFiles } from '../runner/jobs.js';
import type { Job } from '../runner/run-file.js';
import { tierOf } from '../support/tier.js';

/** The folders whose tests specify the library, the commands, the lab and the pool. */
const API_FOLDERS = /^(client|testing|simulator|cli|lab|pool|host\/(cluster|intercept|lab|proxy))\//;
/** The integration tests of the commands, the lab, the pool, the manual, the examples and the fixtures in test runners. */
const INTEGRATION_TESTS = /^((cli|lab|pool|docs)\/|package\/long-(.*example|released|runners|kubernetes))/;
/** Benchmarks, and the integration tests that take minutes or run many seeds. */
const SLOW_TESTS = /^cli\/(.*bench|(dashboards|drill)\/long-|long-(random-|flow|key-file))/;
/** An import of the package or of a redirected entry point, or a start of a command. */
const USES_PACKAGE = /from ('kvorum\b|"file:)|\b(run|start)Kvorum\(/;

/** Returns the jobs for the release tree `root`. */
export function listPublicJobs(root: string): Job[] {
  return listTestFiles(root)
    .filter(name => (tierOf(name) === 'integration' ? INTEGRATION_TESTS : API_FOLDERS).test(name))
    .filter(name => !SLOW_TESTS.test(name))
    .map(name => ({ name, file: join(root, 'dist', 'test', `${name}.test.js`), variables: {} }))
    .filter(({ file }) => usesPackage(root, file));
}

/** Searches a test, its helpers and the modules that they import. Any other test would run only the release's code. */
function usesPackage(root: string, file: string): boolean {
  const modules = new Set([file]);
  for (const path of modules) {
    const code = readFileSync(path, 'utf8');
    if (USES_PACKAGE.test(code)) return true;
    if (!path.startsWith(join(root, 'dist', 'test'))) continue;
    const imported = (code.match(/(?<= from ')\.[^']+/g) ?? []).map(specifier => join(path, '..', specifier));
    // A match can also be in the text of a program that the test writes.
    for (const module of imported.filter(existsSync)) modules.add(module);
  }
  return false;
}
