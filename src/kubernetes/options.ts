/** Validates the options of `startKubernetes` at run time, for callers without a type checker. */

import { invalidOption } from '../base/start-error.js';
import { checkOptionsArgument, nullableRules } from '../host/arguments.js';
import { optionOrFlag } from '../host/config/spelling.js';
import { TIMER_MS_MAX } from '../runtime/clock.js';
import { anyOf, BOOLEAN, mustBe, NUMBER, OBJECT, SIGNAL, STRING, STRINGS } from '../runtime/value-rules.js';
import type { KubernetesOptions } from './types.js';

const OPTION_RULES = nullableRules<KubernetesOptions>({
  manifests: STRINGS,
  garbageCollection: BOOLEAN,
  namespaceDeletion: BOOLEAN,
  node: BOOLEAN,
  serviceAccounts: BOOLEAN,
  controllers: BOOLEAN,
  watchCache: BOOLEAN,
  apiServerFlags: OBJECT,
  port: NUMBER,
  binaries: STRING,
  version: STRING,
  cacheDir: anyOf('a path or false', STRING, BOOLEAN),
  cluster: OBJECT,
  timeoutMs: NUMBER,
  signal: SIGNAL,
});

const IN_ONE_PREFIX = 'a reset needs all objects below /registry/ in the one cluster';
const GENERATED = 'kvorum generates the credentials; to act as another user, impersonate that user';

/** Returns the flags on which the kubeconfig or the reset depends, with the reason or the alternative. */
const listReservedFlags = (): Readonly<Record<string, string>> => ({
  'secure-port': `use ${optionOrFlag('the option port', '--kubernetes-port')}`,
  'bind-address': 'the API server listens on 127.0.0.1 only',
  'etcd-prefix': IN_ONE_PREFIX,
  'etcd-servers-overrides': IN_ONE_PREFIX,
  'tls-cert-file': GENERATED,
  'tls-private-key-file': GENERATED,
  'token-auth-file': GENERATED,
});

/** Throws StartError for an invalid option. Returns a copy without the options that are null. */
export function checkKubernetesOptions(given: KubernetesOptions): KubernetesOptions {
  checkOptionsArgument("startKubernetes({ manifests: ['config/crd'] })", given, OPTION_RULES);
  const options: KubernetesOptions = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== null));
  const { port = 0, timeoutMs = 1, cacheDir, apiServerFlags = {} } = options;
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw invalidOption(`port must be an integer from 0 to 65535, not ${port}`);
  }
  if (!(timeoutMs > 0 && timeoutMs <= TIMER_MS_MAX)) {
    throw invalidOption(`timeoutMs must be above 0 and at most ${TIMER_MS_MAX}, not ${timeoutMs}`);
  }
  if (cacheDir === '' || (cacheDir as unknown) === true) {
    throw invalidOption('cacheDir must be the path of a directory, or false; omit it for the default');
  }
  for (const [name, value] of Object.entries(apiServerFlags)) checkFlag(name, value);
  return options;
}

function checkFlag(name: string, value: unknown): void {
  const setting = optionOrFlag('apiServerFlags', '--apiserver-flag');
  // kube-apiserver takes underscores for dashes, which would bypass the checks by name.
  if (!/^[a-z\d][a-z\d-]*$/.test(name)) {
    const example = optionOrFlag("{ 'audit-log-path': '-' }", 'audit-log-path=-');
    throw invalidOption(`invalid name ${JSON.stringify(name)} in ${setting}; write it as in ${example}`);
  }
  const reserved = listReservedFlags();
  if (Object.hasOwn(reserved, name)) throw invalidOption(`${setting} cannot set ${name}: ${reserved[name]}`);
  if (!['string', 'number', 'boolean'].includes(typeof value)) {
    throw invalidOption(`apiServerFlags.${name} ${mustBe('a string, a number, true or false', value)}`);
  }
  if (String(value).includes('\0')) throw invalidOption(`apiServerFlags.${name} must not contain a null character`);
}
