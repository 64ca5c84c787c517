/** The flags of kube-apiserver: kvorum's defaults, and how the user's flags replace them. */
import type { Flags } from './program.js';

export const DEFAULT_FLAGS: Flags = {
  'bind-address': '127.0.0.1',
  'advertise-address': '127.0.0.1',
  // The reconciler rejects a loopback address.
  'endpoint-reconciler-type': 'none',
  'service-account-issuer': 'https://kubernetes.default.svc',
  'service-cluster-ip-range': '10.0.0.0/16',
  'authorization-mode': 'RBAC',
  'allow-privileged': true,
  // Without a controller manager, namespaces have no default service account.
  'disable-admission-plugins': 'ServiceAccount',
  // Its objects and their status updates would be part of every reset.
  'enable-priority-and-fairness': false,
  profiling: false,
};

/** Returns `given`, and those of `defaults` that neither conflict with a given flag nor keep it from having an effect. */
export function mergeFlags(defaults: Flags, given: Flags): Flags {
  const has = (name: string): boolean => !['', 'false'].includes(String(given[name] ?? ''));
  const enabledPlugins = String(given['enable-admission-plugins']).split(',');
  const hasExternalSigner = has('service-account-signing-endpoint');
  const isReplaced: Readonly<Record<string, boolean>> = {
    'advertise-address': has('endpoint-reconciler-type') && given['endpoint-reconciler-type'] !== 'none',
    'authorization-mode': has('authorization-config'),
    'disable-admission-plugins': has('admission-control') || enabledPlugins.includes('ServiceAccount'),
    profiling: has('contention-profiling') || has('debug-socket-path'),
    'service-account-key-file': hasExternalSigner,
    'service-account-signing-key-file': hasExternalSigner,
  };
  const flags = { ...Object.fromEntries(Object.entries(defaults).filter(([name]) => !isReplaced[name])), ...given };
  if (!has('service-account-key-file') || has('service-account-signing-key-file') || hasExternalSigner) return flags;
  // The API server must still accept the tokens that it signs with the generated key.
  const keyFiles = [given, defaults].map(each => String(each['service-account-key-file']));
  return { ...flags, 'service-account-key-file': keyFiles };
}
