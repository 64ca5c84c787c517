/** How the user's flags of kube-apiserver replace the defaults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_FLAGS, mergeFlags } from '../../src/kubernetes/flags.js';
import type { Flags } from '../../src/kubernetes/program.js';

const KEY_FLAGS = ['service-account-key-file', 'service-account-signing-key-file'] as const;
const DEFAULTS = { ...DEFAULT_FLAGS, [KEY_FLAGS[0]]: 'generated', [KEY_FLAGS[1]]: 'generated' };

test('mergeFlags drops exactly the defaults that conflict with a given flag', () => {
  const cases: readonly (readonly [Flags, ...string[]])[] = [
    [{ 'enable-admission-plugins': 'AlwaysPullImages,ServiceAccount' }, 'disable-admission-plugins'],
    [{ 'enable-admission-plugins': 'AlwaysPullImages' }],
    [{ 'enable-admission-plugins': 'ServiceAccount', 'disable-admission-plugins': 'Priority' }],
    [{ 'admission-control': 'Priority' }, 'disable-admission-plugins'],
    [{ 'authorization-config': 'a.yaml' }, 'authorization-mode'],
    [{ 'authorization-config': '' }],
    [{ 'endpoint-reconciler-type': 'lease' }, 'advertise-address'],
    [{ 'endpoint-reconciler-type': 'none' }],
    [{ 'contention-profiling': true }, 'profiling'],
    [{ 'contention-profiling': 'false' }],
    [{ 'debug-socket-path': 'debug' }, 'profiling'],
    [{ 'service-account-signing-endpoint': 'signer' }, ...KEY_FLAGS],
    [{ [KEY_FLAGS[0]]: 'public', [KEY_FLAGS[1]]: 'private' }],
  ];
  for (const [given, ...dropped] of cases) {
    const kept = Object.entries(DEFAULTS).filter(([name]) => !dropped.includes(name));
    assert.deepEqual(mergeFlags(DEFAULTS, given), { ...Object.fromEntries(kept), ...given });
  }
});

test('mergeFlags keeps the generated key valid while it signs the tokens of service accounts', () => {
  assert.deepEqual(mergeFlags(DEFAULTS, { [KEY_FLAGS[0]]: 'public' })[KEY_FLAGS[0]], ['public', 'generated']);
});
