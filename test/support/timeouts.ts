/** The timeouts of the tests. `TIMEOUT_SCALE=5` multiplies the limits for a hang, for a slow machine or a debugger. */

const scale = Number(process.env.TIMEOUT_SCALE || 1);
if (!(scale > 0)) throw new Error(`TIMEOUT_SCALE must be a positive number, got ${process.env.TIMEOUT_SCALE}`);

/**
 * Timeout for anything that must eventually happen. It is long enough that only a hang reaches it, because a shorter
 * one would only detect a busy machine.
 */
export const HANG_TIMEOUT_MS = Math.ceil(60_000 * scale);

/** The same timeout for a step that computes for long, such as an installation, a compiler or a load test. */
export const SLOW_STEP_TIMEOUT_MS = 4 * HANG_TIMEOUT_MS;

/** Timeout for a file in which no test starts or ends. With the time for its report, it fails within five minutes. */
export const NO_PROGRESS_TIMEOUT_MS = 4.5 * HANG_TIMEOUT_MS;

/** `HANG_TIMEOUT_MS` for etcdctl. Its dial timeout, two seconds by default, includes the login. */
export const ETCDCTL_TIMEOUT_FLAGS = [`--dial-timeout=${HANG_TIMEOUT_MS}ms`, `--command-timeout=${HANG_TIMEOUT_MS}ms`];

/**
 * Cluster options with etcd's longest election timeout, so that a stalled thread causes no election. `moveLeader` still
 * works. The minimum lease TTL is 75 seconds; `advance()` expires leases.
 */
export const NO_ELECTIONS = { heartbeatIntervalMs: 100, electionTimeoutMs: 50_000 } as const;

/** `NO_ELECTIONS` for the commands `kvorum`, `kvorum-etcd` and `etcd`. */
export const NO_ELECTIONS_FLAGS = [`--election-timeout=${NO_ELECTIONS.electionTimeoutMs}`];

/**
 * Cluster options for tests that wait for elections. A busy machine stalls a thread for hundreds of milliseconds, so a
 * shorter timeout would cause elections that the test does not expect. The minimum lease TTL is one second.
 */
export const FAST_ELECTIONS = { heartbeatIntervalMs: 50, electionTimeoutMs: 650 } as const;
