/** Compiles and runs the Go example in examples/lab with Debian's golang-go. The first compilation takes a minute. */
import { test } from 'node:test';
import { requireFile, requirePeer } from '../support/peers.js';
import { GO_SOURCES, GO_VARIABLES, runExample, withDebianImports } from './lab-examples.js';

test('the Go example in examples/lab passes', async t => {
  if (requirePeer(t, 'go') === undefined || !requireFile(t, `${GO_SOURCES}/src/go.etcd.io/etcd/clientv3`)) return;
  await runExample(t, 'lock_test.go', { variables: GO_VARIABLES, edit: withDebianImports });
});
