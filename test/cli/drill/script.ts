/** A scripted program and its store, for the tests of a drill's pure decisions. */
import assert from 'node:assert/strict';
import type { IncidentName } from '../../../src/base/incidents.js';
import type { RequestKey, RequestMethod } from '../../../src/base/trace-record.js';
import { Activity } from '../../../src/cli/drill/activity.js';
import { type Baseline, explainSkip, findBaseline } from '../../../src/cli/drill/baseline.js';
import { conclude, type Ending } from '../../../src/cli/drill/conclusion.js';
import type { ProbeState } from '../../../src/cli/drill/expectations/probe.js';
import { judge } from '../../../src/cli/drill/findings.js';
import type { Outcome } from '../../../src/cli/drill/outcome.js';
import { PLANS } from '../../../src/cli/drill/plans.js';
import { type Decision, Recovery } from '../../../src/cli/drill/recovery.js';
import { parseRange } from '../../../src/client/kv/ranges.js';
import type { WatcherState } from '../../../src/host/intercept/registry.js';
import { createSummary, type RequestSummary } from '../../../src/host/intercept/request.js';
import { EtcdErrorCode, etcdError } from '../../../src/wire/errors.js';

export type Steps = (script: Script) => Script;

/** `check` has the requests that a successful check makes the program send. */
export type ScriptEnding = Partial<Omit<Ending, 'check'>> & { readonly check?: Steps };

export const TIMEOUT_MS = 60_000;
const SAMPLE_INTERVAL_MS = 100;
const NEW_PROBE: ProbeState = {
  runs: 0,
  failures: 0,
  successes: 0,
  successesWithRequest: 0,
  streakStartMs: undefined,
  idleSinceMs: undefined,
  failure: undefined,
  lastLines: [],
};

function toKey(operation: RequestKey['operation'], key: string): RequestKey {
  return { operation, ...parseRange(key.endsWith('/') ? { prefix: key } : key) };
}

/** The store begins at revision 10. Watches use m1, which is the member to isolate, and requests use m2. */
export class Script {
  nowMs = 0;
  revision = 10;
  member = 'm2';
  proxy: string | undefined;
  isEmpty = false;
  probe: ProbeState | undefined;
  readonly activity = new Activity(() => this.nowMs);
  readonly #keys = new Map<string, bigint>();
  readonly #leases = new Set<bigint>();
  readonly #watchers = new Map<WatcherState, string>();
  #recovery: Recovery | undefined;
  #decision: Decision | undefined;

  set(values: Partial<Pick<Script, 'revision' | 'member' | 'proxy' | 'isEmpty'>>): this {
    return Object.assign(this, values);
  }

  send(method: RequestMethod, fields: Partial<RequestSummary> = {}, error?: EtcdErrorCode, waitedMs = 0): this {
    const request = { ...createSummary('request', method), ...fields };
    const origin = { member: this.member, client: undefined, proxy: this.proxy, user: undefined };
    const response = { revision: this.revision, isEmpty: this.isEmpty };
    const passage = { request, origin, arrivedMs: this.nowMs++ - waitedMs, rule: undefined, response, bagIndex: 0 };
    this.activity.onFinished(passage, error && etcdError(error));
    return this;
  }

  read(key = 'config/', isProbe = false): this {
    return this.send('Range', { keys: [toKey('get', key)], isProbe });
  }

  fail(): this {
    return this.send('Range', { keys: [toKey('get', 'config/')] }, EtcdErrorCode.NoLeader);
  }

  /** Reads from the member with this number. The read fails at the isolated member. */
  readAt(number: number): this {
    this.member = `m${number}`;
    return this.member === this.activity.isolatedMember ? this.fail() : this.read();
  }

  /** Sends a read that gets no response for `durationMs`. */
  stall(durationMs: number): this {
    const request = { method: 'Range', keys: [toKey('get', 'config/')], member: 'm1' } as const;
    for (let waitedMs = 0; waitedMs < durationMs; waitedMs += SAMPLE_INTERVAL_MS) {
      this.activity.onPending([{ ...request, durationMs: waitedMs }]);
      this.wait(SAMPLE_INTERVAL_MS);
    }
    return this;
  }

  watch(start = 0, key = 'config/', member = 'm1'): this {
    const watcher: WatcherState = {
      range: toKey('watch', key),
      member,
      proxy: this.proxy,
      isFromNow: start === 0,
      firstRevision: start || this.revision + 1,
      deliveredRevision: 0,
      state: 'open',
    };
    this.#watchers.set(watcher, key);
    this.activity.onWatcher(watcher);
    return this.send('Watch').wait(1);
  }

  /** Delivers a new revision to the watchers. */
  deliver(): this {
    this.revision += 1;
    for (const watcher of this.#watchers.keys()) watcher.deliveredRevision = this.revision;
    return this;
  }

  /** Ends the watchers of one key, or all. */
  end(state: WatcherState['state'], only?: string): this {
    for (const [watcher, key] of this.#watchers) {
      if ((only ?? key) === key && this.#watchers.delete(watcher)) watcher.state = state;
    }
    return this;
  }

  grant(lease: bigint): this {
    this.#leases.add(lease);
    return this.send('LeaseGrant', { lease });
  }

  put(key: string, lease = 0n, isLock = false): this {
    this.#keys.set(key, lease);
    const keys = [...(isLock ? [toKey('compare', key)] : []), toKey('put', key)];
    return this.send('Txn', { keys, lease }).wait(1);
  }

  delete(key: string): this {
    this.#keys.delete(key);
    return this.wait(1);
  }

  register(lease: bigint, key = 'services/api/1'): this {
    return this.grant(lease).put(key, lease);
  }

  campaign(lease: bigint): this {
    return this.grant(lease).put(`lock/${lease}`, lease, true).renew(lease);
  }

  renew(lease: bigint, waitedMs = 0): this {
    return this.send('LeaseKeepAlive', { lease }, undefined, waitedMs);
  }

  revoke(lease: bigint): this {
    this.#leases.delete(lease);
    return this.send('LeaseRevoke', { lease }).wait(1);
  }

  /** Runs the probe once, unless the drill has paused it. `during` are the requests that it causes. */
  ask(succeeds: boolean, durationMs = 50, during: Steps = s => s): this {
    if (this.#recovery?.needsProbe === false) return this;
    const before = this.probe ?? NEW_PROBE;
    const { requestCount } = this.activity;
    const { runs, failures, successes, successesWithRequest, streakStartMs = this.nowMs } = before;
    this.probe = { ...before, streakStartMs, idleSinceMs: undefined };
    const finished = { ...this.probe, runs: runs + 1, idleSinceMs: during(this).wait(durationMs).nowMs };
    const hadRequest = this.activity.requestCount > requestCount;
    const noStreak = { successes: 0, successesWithRequest: 0, streakStartMs: undefined };
    this.probe = succeeds
      ? { ...finished, successes: successes + 1, successesWithRequest: successesWithRequest + Number(hadRequest) }
      : { ...finished, ...noStreak, failures: failures + 1, failure: 'exited with code 1' };
    return this;
  }

  /** Repeats `step` after each pause, `times` times or until the verdict. */
  every(pauseMs: number, step: (turn: number) => unknown, times = Number.POSITIVE_INFINITY): this {
    for (let turn = 0; turn < times && this.#decision === undefined; turn++) {
      this.wait(pauseMs);
      step(turn);
    }
    return this;
  }

  wait(durationMs: number): this {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= SAMPLE_INTERVAL_MS) {
      this.nowMs += Math.min(leftMs, SAMPLE_INTERVAL_MS);
      assert.ok(this.nowMs < 4 * TIMEOUT_MS, 'the drill does not end');
      const listKeys = (id: bigint) => [...this.#keys.keys()].filter(key => this.#keys.get(key) === id);
      const leases = [...this.#leases].map(id => ({ id, ttlMs: 60_000, keys: listKeys(id) }));
      this.activity.onSample({ atMs: this.nowMs, revision: this.revision, leases });
      this.#decision ??= this.#recovery?.decide(this.nowMs, this.probe);
    }
    return this;
  }

  baseline(timeoutMs = TIMEOUT_MS, ignored: string[] = []): Baseline | undefined {
    const observation = { activity: this.activity, startMs: 0, nowMs: this.nowMs, timeoutMs };
    return findBaseline(observation, { hasProbe: this.probe !== undefined, ignoredKeys: new Set(ignored) });
  }

  waitUntilSteady(timeoutMs = TIMEOUT_MS): Baseline {
    return this.baseline(timeoutMs) ?? this.wait(SAMPLE_INTERVAL_MS).waitUntilSteady(timeoutMs);
  }

  /** Causes an incident, continues the program with `after`, and waits for the verdict. */
  drill(name: IncidentName, after: Steps, { check, ...ending }: ScriptEnding = {}): Outcome {
    const baseline = this.waitUntilSteady();
    const plan = PLANS[name];
    const skip = explainSkip(plan, baseline, this.probe !== undefined || check !== undefined);
    if (skip.length > 0) return { ...judge(skip), gaps: [] };
    const { activity, nowMs: beganMs } = this.wait(1);
    const revision = name === 'restore-backup' ? 5 : 10;
    activity.onIncident([...this.#watchers.keys()]);
    if (name === 'lose-leases') this.#leases.clear();
    else if (name === 'isolate-member') activity.isolatedMember = 'm1';
    else if (name !== 'lose-quorum') this.end(name === 'expire-tokens' ? 'canceled' : 'broken');
    const endedMs = this.set({ revision: name === 'compact-watches' ? 12 : revision }).wait(1_000).nowMs;
    this.probe &&= { ...NEW_PROBE, idleSinceMs: endedMs };
    const incident = { plan, activity, beganMs, endedMs, revision, timeoutMs: TIMEOUT_MS, memberCount: 3 };
    this.#recovery = new Recovery(incident, baseline);
    const decision = after(this).every(SAMPLE_INTERVAL_MS, () => {}).#decision as Decision;
    const checked = check && !decision.hasFailed ? check(this) : undefined;
    return conclude(incident, baseline, {
      nowMs: this.nowMs,
      decision,
      check: checked && { failure: undefined, lastLines: [] },
      hasProbe: this.probe !== undefined,
      hasSimpleTokens: true,
      ...ending,
    });
  }
}
