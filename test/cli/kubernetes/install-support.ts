/** A release server and an empty store for the tests of `kvorum kubernetes install`. */
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { type InstallOptions, installRelease } from '../../../src/kubernetes/binaries/install.js';
import { platform } from '../../../src/runtime/platform.js';
import { startKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux } from '../../support/platform.js';
import { createArchive, ReleaseServer } from './release-server.js';

export const SETS_STORE = needsLinux('selects the directory with XDG_DATA_HOME');

export const API_SERVER_FILE = `kube-apiserver${platform.executableSuffix}`;

export const archive = await createArchive();

// A command without --index then fails before it connects.
process.env.KVORUM_KUBERNETES_INDEX = 'none';

export async function setUp(t: TestContext) {
  const home = temporaryDirectory(t);
  const server = await ReleaseServer.start(t);
  const store = join(home, 'kubebuilder-envtest', 'k8s');
  const install = (pattern?: string, options: Partial<InstallOptions> = {}) => {
    const defaults = { indexUrl: new URL(server.indexUrl), signal: new AbortController().signal };
    return installRelease({ store, pattern, ...defaults, ...options });
  };
  const spawnInstall = () =>
    startKvorum(t, ['kubernetes', 'install'], {
      env: { XDG_DATA_HOME: home, KVORUM_KUBERNETES_INDEX: server.indexUrl },
    });
  /** Makes the next archive request hang after its first bytes, and resolves when it arrives. */
  const stall = () =>
    new Promise<ServerResponse>(resolve => {
      server.faults.push((response, body) => response.write(body.subarray(0, 1_000), () => resolve(response)));
    });
  return { home, store, server, install, spawnInstall, stall };
}
