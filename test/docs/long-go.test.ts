/**
 * Compiles and runs the Go example in docs/lab.md with Debian's golang-go and golang-etcd-server-dev. They provide the
 * etcd 3.4 client, under its old import path. The first compilation takes a minute.
 */
import { test } from 'node:test';
import { requireFile, requirePeer } from '../support/peers.js';
import { runExample } from './lab-examples.js';

const SOURCES = '/usr/share/gocode';

test('the Go example in docs/lab.md passes', async t => {
  if (requirePeer(t, 'go') === undefined || !requireFile(t, `${SOURCES}/src/go.etcd.io/etcd/clientv3`)) return;
  await runExample(t, 'go', {
    variables: { GO111MODULE: 'off', GOPATH: SOURCES },
    edit: text => text.replaceAll('go.etcd.io/etcd/client/v3', 'go.etcd.io/etcd/clientv3'),
  });
});
