/** A project with the packed package, for commands that start a real API server. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { startCommand } from '../../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { installPackage } from '../../support/installed-package.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { needsLinux } from '../../support/platform.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

export const KUBECTL = `${KUBERNETES_BINARIES}/kubectl --kubeconfig data/kubeconfig`;

export const project = temporaryDirectory();

/** Starts a shell script in the project. Its PATH has kvorum, but not the kubectl next to the API server. */
export function startScript(t: TestContext, script: string) {
  const env = {
    PATH: `${join(project, 'bin')}:/usr/bin:/bin`,
    HOME: project,
    TMPDIR: join(project, 'tmp'),
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    ...KUBERNETES_ENVIRONMENT,
  };
  return startCommand(t, '/bin/sh', ['-ec', script], {
    cwd: project,
    env,
    inheritsEnv: false,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
}

export async function runScript(t: TestContext, script: string): Promise<string> {
  const { code, stdout: out, stderr: error } = await startScript(t, script).waitForExit();
  assert.equal(code, 0, out + error);
  return out;
}

function writeManifest(name: string): void {
  writeFileSync(
    join(project, `${name}.json`),
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: { test: 'yes' } } }),
  );
}

/** Returns the process ids of the API servers whose files are in the project. */
export function findApiServers(): number[] {
  const isApiServer = (pid: string): boolean => {
    try {
      const [program, ...args] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return program?.endsWith('/kube-apiserver') === true && args.some(flag => flag.includes(project));
    } catch {
      return false;
    }
  };
  return readdirSync('/proc').filter(isApiServer).map(Number);
}

export async function assertNothingIsLeft(): Promise<void> {
  await eventually(
    async () => [...findApiServers(), ...listTemporaryFiles(join(project, 'tmp'))],
    left => left.length === 0,
  );
}

export const NEEDS_PROJECT = { skip: NEEDS_KUBERNETES.skip || needsLinux('reads /proc').skip };

/** Installs the packed package and four manifests in `project`. */
export async function createProject(): Promise<void> {
  await installPackage(project, 'module');
  for (const name of ['bin', 'tmp']) mkdirSync(join(project, name));
  symlinkSync(process.execPath, join(project, 'bin', 'node'));
  symlinkSync(join(project, 'node_modules/kvorum/dist/lib/src/cli/main.js'), join(project, 'bin', 'kvorum'));
  for (const name of ['a', 'b', 'c', 'd']) writeManifest(name);
}
