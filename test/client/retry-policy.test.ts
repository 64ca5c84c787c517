/** The classification of failures and the retry decision, as tables. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError } from '../../src/client/channel.js';
import { ClosedError, errorFromCode } from '../../src/client/errors.js';
import { classify, type Failure, NoConnectionError } from '../../src/client/retry/failure.js';
import { decide, type FailedAttempt } from '../../src/client/retry/policy.js';
import { EtcdErrorCode, GrpcCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';

const FAILURES: readonly [Error, Failure['reason'], Failure['outcome'], Method?][] = [
  [new NoConnectionError('no connection', 1), 'no-connection', 'not-sent'],
  [errorFromCode(EtcdErrorCode.NotSupportedForLearner), 'wrong-member', 'rejected'],
  [errorFromCode(EtcdErrorCode.NotLeader), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.LeaderChanged), 'interrupted', 'unknown'],
  [errorFromCode(EtcdErrorCode.Stopped), 'interrupted', 'unknown'],
  [errorFromCode(EtcdErrorCode.NoLeader), 'unavailable', 'unknown'],
  [errorFromCode(EtcdErrorCode.Timeout), 'unavailable', 'unknown'],
  [errorFromCode(EtcdErrorCode.RequestTooManyRequests), 'busy', 'rejected'],
  [errorFromCode(EtcdErrorCode.NotPrimaryLessor), 'busy', 'rejected'],
  [errorFromCode(EtcdErrorCode.ContextDeadlineExceeded), 'timeout', 'unknown'],
  [errorFromCode(EtcdErrorCode.ContextCanceled), 'reset', 'unknown'],
  [errorFromCode(EtcdErrorCode.LeaseNotFound), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.Compacted), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.PermissionDenied), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.InvalidAuthToken), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.TooManyOps), 'permanent', 'rejected'],
  [errorFromCode(EtcdErrorCode.NoSpace), 'permanent', 'unknown'],
  [errorFromCode(EtcdErrorCode.ResponseTooLarge), 'permanent', 'unknown'],
  [errorFromCode(EtcdErrorCode.NotLeader), 'wrong-member', 'rejected', Method.MoveLeader],
  [new EtcdError(GrpcCode.Internal, 'Received RST_STREAM with code 2'), 'reset', 'unknown'],
  [new EtcdError(GrpcCode.Unknown, 'raft proposal dropped'), 'busy', 'unknown'],
  [new EtcdError(99, 'an undefined code'), 'permanent', 'unknown'],
  [new ClosedError(), 'permanent', 'unknown'],
  [new TypeError('not an EtcdError'), 'permanent', 'unknown'],
];

test('classify gives each error its reason and outcome', () => {
  for (const [error, reason, outcome, method] of FAILURES)
    assert.deepEqual(classify(error, method), { reason, outcome }, error.message);
});

const FIRST_ATTEMPT = { retries: 0, logins: 0, timeLeftMs: 1_000, endpointCount: 3, hasResponded: false };

type Row = [keyof typeof Method, Failure['reason'], Failure['outcome'], Partial<FailedAttempt>, decision: string];

const DECISIONS: Readonly<Record<FailedAttempt['mode'], readonly Row[]>> = {
  remote: [
    ['KvRange', 'unavailable', 'unknown', {}, 'back-off, fail over'],
    ['KvRangeStream', 'interrupted', 'unknown', {}, 'back-off, fail over'],
    ['Snapshot', 'unavailable', 'unknown', {}, 'back-off, fail over'],
    ['KvRangeStream', 'interrupted', 'unknown', { hasResponded: true }, 'give-up, fail over'],
    ['KvRange', 'unavailable', 'unknown', { timeLeftMs: 0, retries: 1 }, 'back-off, fail over'],
    ['KvRange', 'unavailable', 'unknown', { timeLeftMs: 0, retries: 2 }, 'give-up, fail over'],
    ['KvRange', 'unavailable', 'unknown', { retries: 20 }, 'back-off, fail over'],
    ['KvRange', 'timeout', 'unknown', {}, 'give-up, fail over'],
    ['KvRange', 'reset', 'unknown', {}, 'give-up'],
    ['KvRange', 'permanent', 'rejected', {}, 'give-up'],
    ['KvPut', 'unavailable', 'unknown', {}, 'give-up, fail over'],
    ['KvPut', 'busy', 'rejected', {}, 'give-up'],
    ['KvPut', 'timeout', 'not-sent', {}, 'give-up, fail over'],
    ['KvPut', 'no-connection', 'not-sent', {}, 'back-off'],
    ['KvPut', 'no-connection', 'not-sent', { timeLeftMs: 0 }, 'give-up'],
    ['KvPut', 'refused', 'rejected', {}, 'retry'],
    ['KvPut', 'refused', 'rejected', { retries: 1 }, 'back-off, fail over'],
    ['KvPut', 'recycled', 'rejected', { timeLeftMs: 0, retries: 20 }, 'retry'],
    ['KvPut', 'token', 'rejected', { logins: 2 }, 'log-in'],
    ['KvPut', 'token', 'rejected', { logins: 3 }, 'give-up'],
    ['KvPut', 'wrong-member', 'rejected', {}, 'back-off, fail over'],
    ['KvPut', 'wrong-member', 'rejected', { endpointCount: 1 }, 'give-up, fail over'],
    ['Watch', 'wrong-member', 'rejected', {}, 'back-off, fail over'],
    ['Watch', 'unavailable', 'unknown', {}, 'give-up, fail over'],
  ],
  'in-process': [
    ['KvRange', 'interrupted', 'unknown', { retries: 3 }, 'retry'],
    ['KvRange', 'interrupted', 'unknown', { retries: 4 }, 'give-up'],
    ['KvRange', 'unavailable', 'unknown', {}, 'give-up'],
    ['KvRange', 'recycled', 'unknown', { retries: 4 }, 'retry'],
    ['KvPut', 'recycled', 'unknown', {}, 'give-up'],
    ['KvPut', 'interrupted', 'unknown', {}, 'give-up'],
  ],
  outage: [
    ['KvTxn', 'timeout', 'unknown', {}, 'back-off'],
    ['KvTxn', 'busy', 'rejected', {}, 'back-off'],
    ['KvTxn', 'reset', 'unknown', { timeLeftMs: 0 }, 'give-up'],
    ['KvTxn', 'permanent', 'rejected', {}, 'give-up'],
    ['Watch', 'wrong-member', 'rejected', {}, 'give-up'],
    ['Watch', 'wrong-member', 'rejected', { hasResponded: true }, 'back-off'],
    ['Watch', 'token', 'rejected', { retries: 20, logins: 4 }, 'back-off'],
    ['Watch', 'token', 'rejected', { logins: 5 }, 'give-up'],
    ['LeaseKeepAlive', 'permanent', 'rejected', {}, 'back-off'],
  ],
};

for (const mode of ['remote', 'in-process', 'outage'] as const) {
  test(`decide follows the table of the mode ${mode}`, () => {
    for (const row of DECISIONS[mode]) {
      const [name, reason, outcome, state, expected] = row;
      const { action, failOver } = decide({ ...FIRST_ATTEMPT, mode, method: Method[name], reason, outcome, ...state });
      assert.equal(failOver ? `${action}, fail over` : action, expected, JSON.stringify(row));
    }
  });
}
