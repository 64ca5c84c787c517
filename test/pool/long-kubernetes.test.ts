/** The pool's options `kubernetes` and `tls`, with a real API server. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'kvorum';
import type { KeyPage } from '../../src/lab/responses.js';
import { requestLab } from '../lab/lab-request.js';
import { runCommand } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { NO_ELECTIONS } from '../support/timeouts.js';
import { borrow, startPool } from './pool-client.js';

test(
  'a reused Kubernetes has no earlier objects, and an earlier kubeconfig has no access',
  NEEDS_KUBERNETES,
  async t => {
    const TMPDIR = temporaryDirectory(t);
    const cwd = temporaryDirectory(t);
    const kubectl = (kubeconfig = '', ...args: string[]) =>
      runCommand(join(KUBERNETES_BINARIES ?? '', 'kubectl'), ['--kubeconfig', kubeconfig, '--cache-dir', cwd, ...args]);
    const list = async (kubeconfig?: string) => (await kubectl(kubeconfig, 'get', 'secrets', '-o', 'name')).stdout;
    writeFileSync(join(cwd, 'seed.json'), '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"seed"}}');
    const { command, url } = await startPool(t, ['--max-clusters=1'], { cwd, env: { TMPDIR } });
    const kubernetes = { ...KUBERNETES_OPTIONS, manifests: ['seed.json'] };
    const options = { ...NO_ELECTIONS, members: 1, tls: true, kubernetes };

    const first = await borrow(url, options);
    assert.equal((await kubectl(first.kubeconfig, 'create', 'secret', 'generic', 'left')).code, 0);
    const leaked = join(cwd, 'leaked');
    writeFileSync(leaked, readFileSync(first.kubeconfig ?? ''));
    assert.equal(await list(leaked), 'secret/left\nsecret/seed\n');
    first.release();

    const second = await borrow(url, options);
    assert.equal(await list(second.kubeconfig), 'secret/seed\n');
    assert.equal(second.tls?.ca, first.tls?.ca, 'the cluster is reused');
    assert.equal((await kubectl(leaked, 'create', 'secret', 'generic', 'leaked')).code, 1);
    assert.equal(existsSync(first.kubeconfig ?? ''), false);
    assert.equal((await kubectl(second.kubeconfig, 'delete', 'secret', 'seed')).code, 0);
    assert.equal((await requestLab(second.lab, '/lab/reset', { post: {} })).status, 200);
    assert.equal(await list(second.kubeconfig), 'secret/seed\n');

    using client = connect({ endpoints: [...second.endpoints], tls: { ca: readFileSync(second.tls?.ca ?? '') } });
    await client.put('outside-the-registry', '1');
    await client.put(Buffer.from('/registry/\xff', 'latin1'), '1');
    second.release();
    const third = await borrow(url, options);
    assert.deepEqual(((await requestLab(third.lab, '/lab/keys?prefix=outside')).body as KeyPage).items, []);

    command.child.stdin.end();
    assert.equal((await command.waitForExit()).code, 0);
    assert.deepEqual(listTemporaryFiles(TMPDIR), []);
  },
);
