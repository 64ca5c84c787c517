/** Parses `--kubernetes` and the flags that depend on it. flag-table.ts declares them. */
import { invalidOption } from '../../host/start-error.js';
import type { KubernetesOptions } from '../../kubernetes/types.js';
import { type FlagValues, readBooleanFlag, readRepeatedFlag } from '../args/cluster-options.js';
import { KUBERNETES_FLAGS } from '../args/start-flags.js';
import type { ControlPlane } from '../kubernetes/control-plane.js';

/** Returns the Kubernetes that the flags ask for, not yet started, or undefined. Rejects with StartError. */
export async function prepareKubernetes(values: FlagValues): Promise<ControlPlane | undefined> {
  const options = readKubernetesFlags(values);
  if (options === undefined) return undefined;
  const commands = await (await import('../load-kubernetes.js')).loadKubernetes();
  return new commands.ControlPlane(options);
}

function readKubernetesFlags(values: FlagValues): KubernetesOptions | undefined {
  if (!readBooleanFlag(values, 'kubernetes')) {
    const { flag } = KUBERNETES_FLAGS.find(({ flag }) => flag !== 'kubernetes' && values.has(flag)) ?? {};
    if (flag === undefined) return undefined;
    throw invalidOption(`--${flag} has no effect without --kubernetes; add --kubernetes, or remove --${flag}`);
  }
  const readSwitch = (flag: string): boolean | undefined =>
    values.has(flag) ? readBooleanFlag(values, flag) : undefined;
  const manifests = readRepeatedFlag(values, 'manifests').flatMap(list => list.split(','));
  if (manifests.includes('')) throw invalidOption('--manifests has an empty path; pass a file or a directory');
  return {
    manifests,
    controllers: readSwitch('controllers'),
    garbageCollection: readSwitch('garbage-collection'),
    namespaceDeletion: readSwitch('namespace-deletion'),
    node: readSwitch('simulated-node'),
    serviceAccounts: readSwitch('service-accounts'),
    watchCache: readSwitch('watch-cache'),
    version: values.get('kubernetes-version'),
    port: parsePort(values.get('kubernetes-port')),
    apiServerFlags: Object.fromEntries(readRepeatedFlag(values, 'apiserver-flag').map(parseApiServerFlag)),
  };
}

function parsePort(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) <= 65_535) return Number(text) || undefined;
  throw invalidOption(`--kubernetes-port must be an integer from 0 to 65535, got ${text || 'no value'}`);
}

function parseApiServerFlag(text: string): [name: string, value: string] {
  const [, name, value] = /^(?:--)?([a-z][\w-]*)=(.*)$/s.exec(text) ?? [];
  if (name !== undefined && value !== undefined) return [name, value];
  throw invalidOption(`--apiserver-flag must be NAME=VALUE, such as v=2, got ${text || 'no value'}`);
}
