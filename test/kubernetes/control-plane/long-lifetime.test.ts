/** However a process ends, its Kubernetes programs and temporary files go with it. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { packageRoot } from '../../support/package-root.js';
import { needsPosix, temporaryDirectoryVariables } from '../../support/platform.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { createFakeApiServer, HANGING_SCRIPT, isRunning, waitForFakeApiServer } from './fake-api-server.js';

const START = `require('kvorum/kubernetes').startKubernetes({ cacheDir: false, timeoutMs: ${HANG_TIMEOUT_MS} });`;
/** Runs each chunk of its input as a statement. */
const EVALUATE = "process.stdin.on('data', code => eval(String(code)));";

interface Ending {
  readonly program?: string;
  readonly end: (child: ChildProcess) => unknown;
  readonly keepsRunning?: boolean;
}

const ENDINGS: Readonly<Record<string, Ending>> = {
  SIGKILL: { end: child => child.kill('SIGKILL') },
  'SIGKILL of its process group': { end: child => process.kill(-(child.pid as number), 'SIGKILL') },
  'Ctrl-C': { end: child => process.kill(-(child.pid as number), 'SIGINT') },
  'process.exit': { end: child => child.stdin?.write('process.exit(0)') },
  'an uncaught error': { end: child => child.stdin?.write('throw new Error()') },
  'the termination of its worker thread': {
    program: `const worker = new (require('node:worker_threads').Worker)(${JSON.stringify(START)}, { eval: true });`,
    end: child => child.stdin?.write('worker.terminate()'),
    keepsRunning: true,
  },
};

for (const [name, { program = START, end, keepsRunning }] of Object.entries(ENDINGS)) {
  test(
    `the API server and the temporary files of a process are gone after ${name}`,
    needsPosix('runs scripts'),
    async t => {
      const binaries = createFakeApiServer(t, HANGING_SCRIPT);
      const temporary = temporaryDirectory(t);
      const command = startCommand(t, process.execPath, ['--input-type=commonjs', '--eval', program + EVALUATE], {
        cwd: packageRoot,
        env: {
          ...temporaryDirectoryVariables(temporary),
          TEST_ASSET_KUBE_APISERVER: `${binaries}/kube-apiserver`,
        },
        detached: true,
      });
      const pid = await waitForFakeApiServer(binaries);
      const listFiles = (): string[] => readdirSync(temporary).filter(entry => /^kvorum-(kubernetes-)?\d/.test(entry));
      assert.equal(listFiles().length, 2, 'the workspace and the data directory');
      end(command.child);
      // The processes that remove the files share the standard output.
      await (keepsRunning ? eventually(listFiles, files => files.length === 0) : command.waitForExit());
      assert.deepEqual(listFiles(), []);
      await eventually(() => !isRunning(pid));
    },
  );
}
