/** Parses `--kubernetes` and the flags that depend on it. */
import { invalidOption } from '../../base/start-error.js';
import type { KubernetesOptions } from '../../kubernetes/types.js';
import { type FlagTexts, toValues } from '../args/parse.js';
import { KUBERNETES_FLAGS } from '../args/start-flags.js';
import type { ControlPlane } from '../kubernetes/control-plane.js';

/** Returns the Kubernetes that the flags ask for, not yet started, or undefined. Rejects with StartError. */
export async function prepareKubernetes(texts: FlagTexts): Promise<ControlPlane | undefined> {
  const options = readKubernetesFlags(texts);
  if (options === undefined) return undefined;
  const { ControlPlane } = await import('../kubernetes/control-plane.js');
  return new ControlPlane(options);
}

/** Returns the options that the flags stand for, or undefined without `--kubernetes`. Throws StartError. */
export function readKubernetesFlags(texts: FlagTexts): KubernetesOptions | undefined {
  const values = toValues(KUBERNETES_FLAGS, texts);
  if (!values.kubernetes) {
    const flag = Object.keys(KUBERNETES_FLAGS).find(name => name !== 'kubernetes' && texts.has(name));
    if (flag === undefined) return undefined;
    throw invalidOption(`--${flag} has no effect without --kubernetes; add --kubernetes, or remove --${flag}`);
  }
  const manifests = values.manifests.flatMap(list => list.split(','));
  if (manifests.includes('')) throw invalidOption('--manifests has an empty path; pass a file or a directory');
  return {
    manifests,
    controllers: values.controllers,
    garbageCollection: values['garbage-collection'],
    namespaceDeletion: values['namespace-deletion'],
    node: values['simulated-node'],
    serviceAccounts: values['service-accounts'],
    // The default depends on the API server's flags.
    watchCache: texts.has('watch-cache') ? values['watch-cache'] : undefined,
    version: values['kubernetes-version'],
    port: values['kubernetes-port'] || undefined,
    apiServerFlags: Object.fromEntries(values['apiserver-flag'].map(parseApiServerFlag)),
  };
}

function parseApiServerFlag(text: string): [name: string, value: string] {
  const [, name, value] = /^(?:--)?([a-z][\w-]*)=(.*)$/s.exec(text) ?? [];
  if (name !== undefined && value !== undefined) return [name, value];
  throw invalidOption(`--apiserver-flag must be NAME=VALUE, such as v=2, got ${text || 'no value'}`);
}
