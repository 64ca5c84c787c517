/**
 * The image's `etcd` script applies container defaults unless a flag or variable overrides them.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix } from '../support/platform.js';

test('flags and variables override the defaults of the image', needsPosix('runs sh'), async t => {
  const path = temporaryDirectory(t);
  writeFileSync(join(path, 'kvorum-etcd'), '#!/bin/sh\nenv | grep ^ETCD_ | sort\necho "$@"\n', { mode: 0o755 });
  const run = async (variables: NodeJS.ProcessEnv, ...args: string[]): Promise<string[]> => {
    const env = { ...variables, PATH: `${path}:${process.env.PATH}` };
    const output = await readOutput('/bin/sh', [join(packageRoot, 'image', 'etcd'), ...args], { env });
    return output.trimEnd().split('\n');
  };
  const advertise = `ETCD_ADVERTISE_CLIENT_URLS=http://${hostname()}:2379`;
  const listen = 'ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379';
  assert.deepEqual(await run({}, '--name', 'a b'), [advertise, 'ETCD_DATA_DIR=/data/etcd', listen, '--name a b']);
  assert.deepEqual(await run({ ETCD_DATA_DIR: '/data/x' }, '-listen-client-urls=http://0.0.0.0:1'), [
    advertise,
    'ETCD_DATA_DIR=/data/x',
    '-listen-client-urls=http://0.0.0.0:1',
  ]);
  assert.deepEqual(await run({}, '--config-file', 'etcd.yml'), ['--config-file etcd.yml']);
});
