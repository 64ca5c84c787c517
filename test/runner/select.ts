/** Selects jobs by the paths on a command line. */
import type { Job } from './run-file.js';

/** Returns the jobs in the folders and files of `args`, or all without `args`. Exits if a path matches no job. */
export function selectJobs(suite: readonly Job[], args: readonly string[], remedy: string): Job[] {
  const paths = args.map(path => path.replaceAll('\\', '/').replace(/^test\/|\/$|\.test\.ts$/g, ''));
  for (const path of paths) {
    if (suite.some(job => isWithin(job, path))) continue;
    console.error(`no test file was selected in ${path}; ${remedy}`);
    process.exit(2);
  }
  return suite.filter(job => paths.length === 0 || paths.some(path => isWithin(job, path)));
}

function isWithin({ name }: Job, path: string): boolean {
  return name === path || name.startsWith(`${path}/`);
}
