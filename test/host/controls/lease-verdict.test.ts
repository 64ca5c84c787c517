/** The rule by which `advance()` treats the leases of third-party clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideLease, type Evidence, REOPEN_MS, type Verdict } from '../../../src/host/cluster/lease-verdict.js';

const SILENT: Evidence = {
  stream: 'open',
  hasRenewed: false,
  isBlocked: false,
  isReachable: true,
  answersProbes: false,
  probe: 'none',
};
const GO = { answersProbes: true } as const;
const RENEWED = { hasRenewed: true } as const;

/** The condition, the differences from `SILENT` for each stream, the verdict if the lease is due, and the wait. */
const TABLE: [string, Partial<Evidence>[], Verdict, waitedMs?: number][] = [
  ['no client has renewed it', [], 'abandoned'],
  ['a renewal has arrived on an open stream', [RENEWED], 'renewed'],
  ['a renewal has arrived as a single request', [{ ...RENEWED, stream: 'single' }], 'renewed'],
  ['a renewal has arrived after a probe was ignored', [{ ...GO, ...RENEWED, probe: 'ignored' }], 'renewed'],
  ['a single renewal has met no leader', [{ ...RENEWED, stream: 'single', isReachable: false }], 'undecided'],
  ['a renewal waits on a stream without a leader', [{ ...RENEWED, isReachable: false }], 'abandoned', 0],
  ['a renewal has failed', [{ ...RENEWED, stream: 'broken' }], 'undecided'],
  ['its client has renewed and then released it', [{ ...RENEWED, stream: 'released' }], 'abandoned'],
  ['its client has renewed it and is now cut off', [{ ...RENEWED, isBlocked: true }], 'abandoned'],

  ['an unknown client is silent', [{}], 'undecided'],
  ['an unknown client has ignored a probe', [{ probe: 'ignored' }], 'undecided'],
  ['an unknown client has sent single renewals', [{ stream: 'single' }], 'undecided'],
  ['the stream of an unknown client is broken', [{ stream: 'broken' }], 'undecided'],
  ['the member of an unknown client is down', [{ stream: 'broken', isReachable: false }], 'undecided'],
  ['an unknown client stays at a partitioned member', [{ isReachable: false }], 'abandoned', 0],
  ['an unknown client has released it', [{ stream: 'released' }], 'abandoned'],
  ['a client with single renewals is cut off', [{ stream: 'single', isBlocked: true }], 'abandoned'],

  ['a Go client is being probed', [{ ...GO, probe: 'running' }], 'undecided'],
  ['a Go client has ignored a probe', [{ ...GO, probe: 'ignored' }], 'abandoned'],
  ['a Go client has called KeepAliveOnce', [{ ...GO, stream: 'single', probe: 'ignored' }], 'undecided'],
  ['a Go client has closed its connection', [{ ...GO, stream: 'released' }], 'abandoned'],
  ['a Go client may have replaced its connection', [{ ...GO, stream: 'released', probe: 'running' }], 'undecided'],
  ['a Go client has not reconnected to a running member', [{ ...GO, stream: 'broken' }], 'undecided'],
  ['the new stream of a Go client has ignored a probe', [{ ...GO, stream: 'broken', probe: 'ignored' }], 'abandoned'],
  ['a Go client may be about to fail over', [{ ...GO, stream: 'broken', isReachable: false }], 'undecided', 0],
  ['a Go client has not failed over in time', [{ ...GO, stream: 'broken', isReachable: false }], 'abandoned'],
  [
    'a Go client may have failed over',
    [{ ...GO, stream: 'broken', isReachable: false, probe: 'running' }],
    'undecided',
  ],
  ['the member of a Go client is paused', [{ ...GO, isReachable: false }], 'abandoned', 0],

  ['one client has released it and another renews it', [{ stream: 'released' }, RENEWED], 'renewed'],
  ['one client has released it and another is silent', [{ stream: 'released' }, {}], 'undecided'],
  ['one client has released it and another is cut off', [{ stream: 'released' }, { isBlocked: true }], 'abandoned'],
];

for (const [condition, streams, verdict, waitedMs = REOPEN_MS] of TABLE) {
  test(`decideLease calls a lease ${verdict} if ${condition}`, () => {
    const evidence = streams.map(differences => ({ ...SILENT, ...differences }));
    assert.equal(decideLease({ isDue: true, evidence, waitedMs }), verdict);
    assert.equal(decideLease({ isDue: false, evidence, waitedMs }), verdict === 'undecided' ? 'deferred' : verdict);
  });
}

test('decideLease calls a lease undecided if its record was dropped', () => {
  assert.equal(decideLease({ isDue: true, evidence: undefined, waitedMs: REOPEN_MS }), 'undecided');
});
