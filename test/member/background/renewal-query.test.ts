/** Tests how the leader combines the responses of its own host and of remote ones. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RenewalQuery } from '../../../src/member/background/renewal-query.js';
import type { HostLink } from '../../../src/member/host-link.js';
import type { PeerLinks } from '../../../src/member/peer-links.js';
import { PeerCalls } from '../../../src/member/pending/peer-calls.js';
import { encode } from '../../../src/wire/schema.js';

test('a query has the oldest renewal of each lease, once every remote host has responded or timed out', () => {
  const callIds = new Map<bigint, number>();
  const peers = {
    listConnectedRemotePeers: () => [2n, 3n],
    sendCall: (to: bigint, _method: number, id: number) => callIds.set(to, id),
  } as unknown as PeerLinks;
  const calls = new PeerCalls(peers, 1, 1_000);
  const query = new RenewalQuery({ host: {} as HostLink, peers, calls });
  query.onHostResponse(encode('kvorumpb.WaitingRenewals', { until_ms: 900n, ids: [5n, 6n], ages_ms: [10n, 40n] }), 0);
  calls.reply(2n, callIds.get(2n)!, 0, encode('kvorumpb.WaitingRenewals', { ids: [6n, 7n], ages_ms: [20n, 30n] }));
  calls.tick(299);
  assert.equal(query.takeResult(), undefined);
  calls.tick(300);
  const { untilMs, sentMs } = query.takeResult()!;
  assert.deepEqual([untilMs, Object.fromEntries(sentMs)], [900, { 5: 890, 6: 860, 7: 870 }]);
  assert.equal(query.takeResult(), undefined);
});
