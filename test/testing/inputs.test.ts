/** The files on which the initial state of a fixture's cluster depends. */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { withBaseDirectory } from '../../src/runtime/base-directory.js';
import { Inputs } from '../../src/testing/core/inputs.js';
import { temporaryDirectory } from '../support/directory.js';

const READ = {
  'keys.yaml': '',
  'ca.pem': '',
  'jwt.key': '',
  'policy.yaml': '',
  'crd/nested/a.yaml': '',
  'default/kustomization.yaml': 'resources: [../base]\npatches:\n- path: "patch.yaml" # .. / .',
  'default/patch.yaml': '',
  'base/kustomization.yaml': 'configMapGenerator:\n- files:\n  - name=app.conf\nresources:\n- ../default',
  'base/app.conf': '',
};
const UNREAD = ['audit.log', 'crd/README.md', 'crd/.hidden/a.yaml', 'default/unlisted.yaml', 'server.pem'];

test('inputs change with every file that a start reads, and with no other', t => {
  const base = temporaryDirectory(t);
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(base, name)), { recursive: true });
    writeFileSync(join(base, name), text);
  };
  const tls = { trustedCaFile: 'ca.pem', certFile: 'server.pem' };
  const cluster = { initialKeys: 'keys.yaml', tls, authToken: 'jwt,priv-key=jwt.key,sign-method=HS256' };
  const apiServerFlags = { 'audit-policy-file': 'policy.yaml', 'audit-log-path': 'audit.log' };
  const kubernetes = { manifests: ['crd', 'default'], apiServerFlags };
  const record = () => new Inputs(withBaseDirectory(cluster, base), withBaseDirectory(kubernetes, base));
  for (const [name, text] of Object.entries(READ)) write(name, text);

  const initial = record();
  for (const name of UNREAD) write(name, 'new');
  assert.equal(initial.check(), 'unchanged');
  for (const name of [...Object.keys(READ), 'server.pem']) assert.ok(initial.paths.includes(join(base, name)), name);
  for (const [name, text] of Object.entries({ ...READ, 'crd/added.json': '' })) {
    const inputs = record();
    write(name, `${text}\n`);
    assert.equal(inputs.check(), 'changed', name);
  }
  rmSync(join(base, 'keys.yaml'));
  assert.equal(initial.check(), 'deleted');
});
