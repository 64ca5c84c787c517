/** Selects the tests of an earlier release that use kvorum as a user's program does. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listTestFiles } from '../runner/jobs.js';
import type { Job } from '../runner/run-file.js';
import { tierOf } from '../support/tier.js';

/** The folders whose tests specify the library and the commands. */
const API_FOLDERS = /^(client|testing|simulator|cli|host\/(cluster|intercept|lab|proxy))\//;
/** The integration tests that run the examples, the code blocks of the manual, and the fixtures in test runners. */
const EXAMPLE_TESTS = /^(docs\/long-|pool\/long-fixtures|package\/long-(.*example|released|runners|kubernetes))/;
const USES_PACKAGE = /from 'kvorum\b|\b(run|start)Kvorum\(/;

/** Returns the jobs for the release tree `root`. */
export function listPublicJobs(root: string): Job[] {
  return listTestFiles(root)
    .map(name => ({ name, file: join(root, 'dist', 'test', `${name}.test.js`), variables: {} }))
    .filter(({ name, file }) =>
      tierOf(name) === 'integration' ? EXAMPLE_TESTS.test(name) : API_FOLDERS.test(name) && testsPackage(root, file),
    );
}

/** A test that imports the release's own cluster or commands would mix them with the current package's threads and data. */
function testsPackage(root: string, file: string): boolean {
  const ownCode = ['host/cluster/cluster.js', 'cli/'].map(path => join(root, 'dist', 'src', path));
  const modules = new Set([file]);
  let usesPackage = false;
  for (const path of modules) {
    if (ownCode.some(prefix => path.startsWith(prefix))) return false;
    const code = readFileSync(path, 'utf8');
    usesPackage ||= USES_PACKAGE.test(code);
    const imported = (code.match(/(?<= from ')\.[^']+/g) ?? []).map(specifier => join(path, '..', specifier));
    // A match can also be in the text of a program that the test writes.
    for (const module of imported.filter(existsSync)) modules.add(module);
  }
  return usesPackage;
}
