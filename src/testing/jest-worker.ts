/**
 * The cluster of a jest worker, which all its test files share. This module is loaded outside of jest's sandbox. jest
 * does not announce a worker's last file, so the cluster ends with the process, which also removes its directory.
 */
import { createRequire } from 'node:module';
import { KvorumError } from 'kvorum';
import { argumentError } from '../base/errors.js';
import { Fixture } from './core/fixture.js';
import { ClusterSlots } from './core/slots.js';
import { FILE_OPTIONS_KEY, type FileOptions } from './jest-options.js';
import { findGlobalHooks, registerHooks } from './runners/hooks.js';
import { registerJest } from './runners/jest.js';
import type { FixtureOptions } from './types.js';

let current: { readonly key: string; readonly slots: ClusterSlots } | undefined;
/** The `require` of the test file that is running. The modules of earlier files have been torn down. */
let requireInside: NodeJS.Require;

/** Registers the hooks of one test file, and defines the fixtures in its globals. */
export function installGlobals(global: object, require: NodeJS.Require): void {
  requireInside = require;
  const options = (Reflect.get(global, FILE_OPTIONS_KEY) as FileOptions | undefined) ?? { cluster: {} };
  const slots = findSlots(options);
  const fixture = new Fixture(slots);
  const close = async (): Promise<void> => {
    await fixture.finish();
    await slots.check().finally(() => slots.shrink());
  };
  if (!registerJest(global, fixture, close)) {
    const hooks = findGlobalHooks(global);
    if (hooks === undefined) {
      throw new KvorumError('KVORUM_UNSUPPORTED_RUNNER', "cannot find jest's hooks; remove the testRunner option");
    }
    registerHooks(hooks, fixture, close);
  }
  for (const name of ['cluster', 'client', 'endpoints'] as const) {
    Object.defineProperty(global, name, { configurable: true, get: () => fixture.values[name] });
  }
  // A project may have a global of this name for its own Kubernetes client.
  if ('kubernetes' in global) return;
  Object.defineProperty(global, 'kubernetes', {
    configurable: true,
    get: () => fixture.values.kubernetes,
    set: value => Object.defineProperty(global, 'kubernetes', { value, configurable: true, writable: true }),
  });
}

/** Returns the worker's slots. A file with other options, from a docblock or another project, replaces them. */
function findSlots({ cluster, setupPath, kubernetesSetupPath }: FileOptions): ClusterSlots {
  const key = JSON.stringify([cluster, setupPath, kubernetesSetupPath]);
  if (current?.key === key) return current.slots;
  const options: FixtureOptions = withSetup(cluster, setupPath);
  const { kubernetes } = options;
  const ofKubernetes = typeof kubernetes === 'object' && { kubernetes: withSetup(kubernetes, kubernetesSetupPath) };
  current = { key, slots: new ClusterSlots({ ...options, ...ofKubernetes }, current?.slots) };
  return current.slots;
}

function withSetup<Options>(options: Options, path: string | undefined): Options {
  return path === undefined ? options : { ...options, setup: (fixtures: unknown) => loadSetup(path)(fixtures) };
}

function loadSetup(path: string): (fixtures: unknown) => unknown {
  // TypeScript needs the project's transform. JavaScript is left to Node, which also loads ES modules.
  const loaded = /\.[cm]?tsx?$/.test(path) ? requireInside(path) : createRequire(path)(path);
  const setup: unknown = loaded?.default ?? loaded;
  if (typeof setup === 'function') return setup as () => unknown;
  throw argumentError('KVORUM_INVALID_OPTION', `the setup module ${path} must have a function as its default export`);
}
