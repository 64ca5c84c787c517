/** Tests which lease entries the leader proposes and when, and that other members propose none. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AuthStore } from '../../../src/member/auth/auth-store.js';
import { LeaseExpiry } from '../../../src/member/background/lease-expiry.js';
import type { RenewalQuery } from '../../../src/member/background/renewal-query.js';
import { Lessor } from '../../../src/member/lease/lessor.js';
import type { OpenMember } from '../../../src/member/open.js';
import { RequestIds } from '../../../src/member/pending/request-ids.js';
import { MetricCells } from '../../../src/transport/metric-cells.js';
import { decodeInternalRequest, InternalField, newInternalRequest } from '../../../src/wire/internal.js';
import { decode } from '../../../src/wire/schema.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

const electionTimeoutMs = 1_000;

class Fixture {
  readonly lessor = new Lessor({ storage: new MemoryStateStore(), minimumTtlSeconds: 2, checkpointPersist: true });
  readonly raft = {
    isLeader: false,
    lastIndex: 0,
    committedIndex: 0,
    propose: (entries: { data: Uint8Array }[]) => entries.forEach(this.#take, this),
  };
  isHostBlocked = false;
  /** The time of the last query without a response. */
  #queriedMs: number | undefined;
  readonly expiry: LeaseExpiry;
  readonly checkpoints: { stateEpoch: number | undefined } = { stateEpoch: undefined };
  /** The identities in the proposed entries. */
  readonly identities = new Set<string>();
  readonly auth = new AuthStore(new MemoryStateStore(), 300);
  #nowMs = 0;
  #proposed: string[] = [];

  constructor(leaseCheckpointIntervalMs = 0) {
    const open = {
      cells: new MetricCells(),
      raft: this.raft,
      state: { applier: { lessor: this.lessor, auth: this.auth }, checkpoints: this.checkpoints },
      boot: { settings: { electionTimeoutMs, leaseCheckpointIntervalMs } },
    };
    const query = {
      send: (lessorMs: number): void => {
        this.#queriedMs = lessorMs;
      },
      takeResult: () => {
        const untilMs = this.#queriedMs;
        if (this.isHostBlocked || untilMs === undefined) return undefined;
        this.#queriedMs = undefined;
        return { untilMs, sentMs: new Map() };
      },
    };
    this.expiry = new LeaseExpiry(
      open as unknown as OpenMember,
      new RequestIds(1n, 0n),
      query as unknown as RenewalQuery,
    );
  }

  lead(leads: boolean): void {
    this.raft.isLeader = leads;
    this.expiry.leads(leads);
  }

  /** Runs a tick, and the turn that the host's response causes. */
  turn(nowMs: number): string[] {
    this.#nowMs = nowMs;
    this.lessor.advance(nowMs);
    this.expiry.turn(nowMs, true);
    this.expiry.turn(nowMs, false);
    return this.proposed();
  }

  /** Runs a turn every 500 ms until `untilMs`. */
  pass(untilMs: number): string[] {
    const proposed: string[] = [];
    while (this.#nowMs < untilMs) proposed.push(...this.turn(Math.min(untilMs, this.#nowMs + 500)));
    return proposed;
  }

  proposed(): string[] {
    return this.#proposed.splice(0);
  }

  #take({ data }: { data: Uint8Array }): void {
    this.raft.lastIndex += 1;
    const request = newInternalRequest();
    decodeInternalRequest(data, request);
    const { bodyEnd, bodyStart, field, idPrefix } = request;
    assert.equal(idPrefix, 0x1000);
    this.identities.add(`${request.username}@${request.authRevision}`);
    if (field === InternalField.LeaseRevoke) {
      const { ID, restores } = decode('kvorumpb.LeaseExpiry', data, bodyStart, bodyEnd);
      this.#proposed.push(`revoke ${ID}${restores === undefined ? '' : ` of state ${restores}`}`);
      return;
    }
    assert.equal(field, InternalField.LeaseCheckpoint);
    for (const checkpoint of decode('etcdserverpb.LeaseCheckpointRequest', data, bodyStart, bodyEnd).checkpoints) {
      this.#proposed.push(`checkpoint ${checkpoint.ID} ${checkpoint.remaining_TTL}`);
    }
  }
}

test('only the leader expires leases, after their TTL and an election timeout (L2, L7)', () => {
  const fixture = new Fixture();
  fixture.lessor.grant(5n, 2n);
  fixture.lessor.grant(-6n, 2n);
  assert.deepEqual(fixture.pass(10_000), []);
  fixture.lead(true);
  assert.deepEqual(fixture.pass(12_999), []);
  assert.deepEqual(fixture.turn(13_000), ['revoke 5', 'revoke -6']);
  assert.deepEqual(fixture.pass(15_900), [], 'proposed once');
  // Raft steps down before LeaseExpiry is notified.
  fixture.raft.isLeader = false;
  assert.deepEqual(fixture.pass(20_000), []);
  fixture.lead(false);
  assert.deepEqual(fixture.pass(30_000), []);
});

test('with auth on the leader revokes as root, at the current auth revision', () => {
  const fixture = new Fixture();
  fixture.lead(true);
  fixture.lessor.grant(5n, 2n);
  assert.deepEqual(fixture.pass(2_000), ['revoke 5']);
  assert.deepEqual([...fixture.identities], ['@0']);
  fixture.auth.addUser('root', Buffer.from('hash'), false);
  fixture.auth.grantRole('root', 'root');
  assert.equal(fixture.auth.enable(), undefined);
  assert.deepEqual(fixture.pass(5_000), ['revoke 5']);
  assert.deepEqual([...fixture.identities], ['@0', 'root@3']);
});

test('the pauses of a leader extend no lease', () => {
  const fixture = new Fixture();
  fixture.lead(true);
  fixture.lessor.grant(5n, 10n);
  assert.deepEqual([fixture.turn(5_000), fixture.turn(9_999), fixture.turn(10_000)], [[], [], ['revoke 5']]);
});

test('after the host was blocked, requests wait until the leases that expired meanwhile are revoked', () => {
  const fixture = new Fixture();
  const { expiry, raft } = fixture;
  fixture.lead(true);
  fixture.lessor.grant(5n, 2n);
  fixture.lessor.grant(6n, 5n);
  fixture.isHostBlocked = true;
  assert.deepEqual([fixture.pass(2_499), expiry.holdsRequests], [[], false]);
  assert.deepEqual([fixture.pass(7_000), expiry.holdsRequests], [[], true]);
  fixture.isHostBlocked = false;
  assert.deepEqual([fixture.turn(7_001), expiry.holdsRequests], [['revoke 5', 'revoke 6'], true]);
  raft.committedIndex = raft.lastIndex;
  assert.equal(expiry.holdsRequests, false);
});

test('requests stop waiting for a blocked host if no lease has expired after all, or if the leader steps down', () => {
  for (const ending of ['response', 'demotion']) {
    const fixture = new Fixture();
    fixture.lead(true);
    fixture.lessor.grant(5n, 2n);
    fixture.isHostBlocked = true;
    fixture.pass(3_000);
    assert.equal(fixture.expiry.holdsRequests, true);
    fixture.lessor.remove(5n);
    if (ending === 'response') fixture.isHostBlocked = false;
    else fixture.lead(false);
    assert.deepEqual([fixture.turn(3_100), fixture.expiry.holdsRequests], [[], false], ending);
  }
});

test('lease checkpoints are proposed when enabled, and a renewal clears them', () => {
  for (const [intervalMs, wanted] of [
    [300_000, ['checkpoint 5 301']],
    [0, []],
  ] as const) {
    const fixture = new Fixture(intervalMs);
    fixture.lead(true);
    fixture.lessor.grant(5n, 601n);
    assert.deepEqual(fixture.pass(300_000), wanted);
  }
  const fixture = new Fixture(300_000);
  fixture.lead(true);
  fixture.lessor.grant(5n, 600n);
  assert.deepEqual(fixture.pass(300_000), ['checkpoint 5 300']);
  fixture.lessor.checkpoint(5n, 300);
  fixture.lead(false);
  fixture.lead(true);
  assert.equal(fixture.lessor.timeToLive(5n)?.remainingSeconds, 301, 'the next leader counts from it');
  assert.deepEqual(fixture.lessor.renew(5n), { ttlSeconds: 600, clearsCheckpoint: true });
  fixture.expiry.clearCheckpoint(5n);
  assert.deepEqual(fixture.proposed(), ['checkpoint 5 0']);
  fixture.lessor.checkpoint(5n, 0);
  fixture.lead(false);
  fixture.expiry.clearCheckpoint(5n);
  assert.deepEqual(fixture.proposed(), [], 'a follower proposes nothing');
  fixture.lead(true);
  assert.equal(fixture.lessor.timeToLive(5n)?.remainingSeconds, 601, 'a renewal restores the full TTL');
});

test('while a checkpoint exists, a revocation identifies the state that it applies to', () => {
  const fixture = new Fixture();
  fixture.lessor.grant(5n, 2n);
  fixture.lead(true);
  fixture.checkpoints.stateEpoch = 3;
  assert.deepEqual(fixture.pass(3_000), ['revoke 5 of state 3']);
});
