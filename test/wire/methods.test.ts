import assert from 'node:assert/strict';
import { test } from 'node:test';
import { METHODS, Method, methodByNumber, methodByPath, unknownMethodText } from '../../src/wire/methods.js';

test('every method has exactly one row and is found by path and by number', () => {
  // Internal host-to-member methods have no path.
  const inner: readonly number[] = [Method.AuthPassword, Method.HostRequest];
  const served = Object.values(Method).filter(method => !inner.includes(method));
  assert.equal(METHODS.length, served.length);
  assert.deepEqual(
    METHODS.map(info => info.method),
    served,
  );
  for (const info of METHODS) {
    assert.ok(info.method > 0 && info.method < 65_536);
    assert.equal(methodByPath(info.path), info);
    assert.equal(methodByNumber(info.method), info);
    assert.equal(info.path, `/${info.service}/${info.name}`);
  }
  assert.equal(methodByNumber(0), undefined);
});

test('method rows have the call kind and message names', () => {
  assert.deepEqual(methodByPath('/etcdserverpb.KV/Compact'), {
    method: Method.KvCompact,
    path: '/etcdserverpb.KV/Compact',
    service: 'etcdserverpb.KV',
    name: 'Compact',
    kind: 'U',
    request: 'etcdserverpb.CompactionRequest',
    response: 'etcdserverpb.CompactionResponse',
  });
  assert.equal(methodByPath('/etcdserverpb.Auth/UserAdd')?.request, 'etcdserverpb.AuthUserAddRequest');
  assert.equal(methodByPath('/etcdserverpb.Lease/LeaseKeepAlive')?.kind, 'BD');
  assert.equal(methodByPath('/v3electionpb.Election/Observe')?.response, 'v3electionpb.LeaderResponse');
  assert.equal(methodByPath('/grpc.health.v1.Health/Watch')?.kind, 'SS');
});

test('unknownMethodText distinguishes unknown methods from unknown services, as gRPC-Go does', () => {
  assert.equal(methodByPath('/etcdserverpb.KV/Nope'), undefined);
  assert.equal(unknownMethodText('/etcdserverpb.KV/Nope'), 'unknown method Nope for service etcdserverpb.KV');
  assert.equal(unknownMethodText('/foo.Bar/Baz'), 'unknown service foo.Bar');
  assert.equal(unknownMethodText('/nonsense'), 'malformed method name: "/nonsense"');
});
