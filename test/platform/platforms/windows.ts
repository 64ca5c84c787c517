import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../support/package-root.js';
import type { Platform } from '../platform.js';
import { adaptLmdb, Wine } from '../wine/wine.js';

/** Runs the `start` script of the package as in a clone, where npm passes it to cmd.exe. Resolves to the exit code. */
function runStartScript(wine: Wine, project: string): Promise<number> {
  const kvorum = join(project, 'node_modules', 'kvorum');
  copyFileSync(join(packageRoot, 'exec.cmd'), join(kvorum, 'exec.cmd'));
  return wine.runNode(['C:/node/node_modules/npm/bin/npm-cli.js', 'start', '--', '--version'], kvorum);
}

export default {
  description: 'Node.js 22 for Windows and the addons for Windows, under Wine',
  knownFailures: {
    'exec-unknown': "Wine's cmd.exe exits with 9009 for an unknown command; cross-spawn expects Windows' code, 1",
  },
  async run({ directory, createProject }) {
    const wine = new Wine(join(directory, 'wine'));
    try {
      const npmFlags = ['--os=win32', '--cpu=x64'];
      const project = await createProject({ directory: join(wine.drive, 'project'), npmFlags });
      adaptLmdb(project);
      return (await wine.runNode(['tour.mjs'], project)) || (await runStartScript(wine, project));
    } finally {
      wine.close();
    }
  },
} satisfies Platform;
