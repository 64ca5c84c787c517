import { delimiter, join } from 'node:path';
import type { Platform } from './platform.js';
import { fetchFromConda, runForExitCode } from './tools.js';

/** Installs a major version of Node.js unless it is cached, and returns the directory of its programs. */
export function fetchNodeRelease(major: number): string {
  return join(fetchFromConda(`node${major}`, `nodejs=${major}`), 'bin');
}

/** Returns the platform for a major version of Node.js on this system. */
export function nodeRelease(major: number): Platform {
  return {
    description: `Node.js ${major} from conda-forge`,
    async run({ createProject }) {
      const bin = fetchNodeRelease(major);
      const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH}` };
      return runForExitCode([join(bin, 'node'), 'tour.mjs'], { cwd: await createProject(), env });
    },
  };
}
