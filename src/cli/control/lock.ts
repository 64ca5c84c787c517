/**
 * `kvorum lock NAME [COMMAND ARGS…]`: holds a lock until interrupted, or while a command runs. The command finds the
 * lock in ETCD_LOCK_KEY and ETCD_LOCK_REV. It has ended before the server can expire the lease:
 *
 *     last confirmed renewal ------ an outage is harmless ------> SIGTERM --- reserve ---> SIGKILL, deadline
 *
 * The reserve shortens the outage that the command survives. Frequent renewals win most of that time back, because the
 * last confirmed one is then recent when an outage begins.
 */
import type { Lock } from '../../client/client.js';
import { encodeRange } from '../../client/kv/requests.js';
import type { Lease } from '../../client/lease/lease.js';
import { STOP_TIMEOUT_MS, Watchdog } from '../../host/data/watchdog.js';
import { stopProcessTree } from '../../runtime/process-tree.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { whenAborted } from '../../runtime/signals.js';
import { terminateDescendantsOnExit } from '../../runtime/system-calls.js';
import { runUserCommand } from '../../runtime/user-command.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { reportWait } from '../terminal/waiting.js';
import type { Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';

const DEFAULT_TTL_SECONDS = 10;
const RENEWALS_PER_TTL = 10;
const RENEWAL_INTERVAL_MS_MAX = 1_000;
/** How long before the deadline SIGKILL is due. Finding the command's descendants takes time. */
const KILL_MARGIN_MS = 150;
const CONFIRMATION_POLL_MS = 50;
/** Limits the release of a lock whose server may be unreachable. The lease then expires. */
const UNLOCK_TIMEOUT_MS = 1_000;

const flags = {
  ttl: { kind: 'integer', placeholder: 'SECONDS', default: DEFAULT_TTL_SECONDS, help: "TTL of the lock's lease" },
} as const satisfies FlagTable;

export const lockSubcommand: Subcommand<typeof flags> = {
  usage: 'lock NAME [flags] [-- COMMAND ARGS…]',
  about: 'Holds a lock until Ctrl-C, or while COMMAND runs. COMMAND gets ETCD_LOCK_KEY and ETCD_LOCK_REV.',
  examples: ['kvorum lock backup', 'kvorum lock backup -- ./backup.sh', 'kvorum lock backup --ttl 60 -- ./backup.sh'],
  runsCommand: true,
  flags,
  async run({ connect, output, values, words, command, trapSignals }) {
    const [name, ...others] = words;
    const [program, ...args] = [...others, ...command];
    if (name === undefined) {
      throw new ControlError(
        ExitCode.BadArguments,
        'lock takes a lock name argument and an optional command to execute',
      );
    }
    const client = await connect();
    const signal = trapSignals({ raisesSecondSignal: true });
    const ttlSeconds = Math.max(values.ttl, 0) || DEFAULT_TTL_SECONDS;
    const lock = await reportWait(`the lock ${name}`, client.lock(name, { ttlSeconds, signal })).catch(error => {
      throw signal.aborted ? new ControlError(ExitCode.Error, 'context canceled') : error;
    });
    if (program !== undefined) {
      const exitCode = await runWith(lock, program, args).catch(async error => {
        await lock.unlock({ timeoutMs: UNLOCK_TIMEOUT_MS }).catch(() => {});
        throw error;
      });
      if (!lock.lost.aborted) await lock.unlock();
      return exitCode;
    }
    const response = await client.channel.unary(Method.KvRange, encodeRange(lock.keyBytes, undefined));
    output.range(decode('etcdserverpb.RangeResponse', response));
    await Promise.race([signal, lock.lost].map(whenAborted));
    if (lock.lost.aborted) {
      throw isConfirmed(lock.dedicatedLease!)
        ? new ControlError(ExitCode.Error, 'session expired')
        : unconfirmedError('gave up the lock');
    }
    await lock.unlock();
    return 0;
  },
};

/** Runs a command with the lock's variables and returns its exit code. Rejects with ControlError if it is stopped. */
async function runWith(lock: Lock, program: string, args: readonly string[]): Promise<number> {
  const lease = lock.dedicatedLease!;
  const reserveMs = findReserveMs(lease);
  // The lock may have arrived at the end of an outage, before the next renewal.
  if (!(await poll(realClock, () => isConfirmed(lease), { delayMs: CONFIRMATION_POLL_MS, timeoutMs: reserveMs }))) {
    throw unconfirmedError(`did not start ${program}`);
  }
  const env = { ...process.env, ETCD_LOCK_KEY: lock.key, ETCD_LOCK_REV: String(lock.revision) };
  // The lock also ends with this process, even if that is killed.
  const watchdog = new Watchdog({ stopTimeoutMs: reserveMs - KILL_MARGIN_MS });
  const spareDescendants = terminateDescendantsOnExit();
  let pid: number | undefined;
  const running = runUserCommand(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] }, target => {
    pid = target;
    watchdog.update({ processes: [{ target, stopSignal: 'SIGTERM' }] });
  }).catch((error: Error) => {
    throw new ControlError(ExitCode.Error, error.message);
  });
  const ended = new AbortController();
  let isUnconfirmed: boolean;
  try {
    const exit = await Promise.race([
      running,
      whenAborted(lock.lost),
      renewWhileConfirmed(lease, ended.signal),
    ]).finally(() => ended.abort());
    if (exit !== undefined && !lock.lost.aborted) return exit.exitCode;
    isUnconfirmed = !lock.lost.aborted || !isConfirmed(lease);
    // A kill of this process must not give the command a second grace period.
    watchdog.update({ stopTimeoutMs: 0 });
    if (pid !== undefined) await stopProcessTree(pid, Math.min(STOP_TIMEOUT_MS, lease.confirmedMs - KILL_MARGIN_MS));
    await running;
  } finally {
    // The command may have started a daemon on purpose.
    spareDescendants?.();
    await watchdog.dismiss();
  }
  if (isUnconfirmed) throw unconfirmedError(`stopped ${program}`);
  throw new ControlError(ExitCode.Error, `session expired; stopped ${program}, because it no longer had the lock`);
}

/** Returns how long before the lease's deadline a command gets SIGTERM. */
function findReserveMs({ ttlSeconds }: Lease): number {
  return Math.min(STOP_TIMEOUT_MS + KILL_MARGIN_MS, (ttlSeconds * 1000) / 3);
}

/** Returns whether the lease is confirmed for longer than the reserve. */
function isConfirmed(lease: Lease): boolean {
  return lease.confirmedMs > findReserveMs(lease);
}

/** The server may still have the lease, so the message must not say that the lock was lost. */
function unconfirmedError(consequence: string): ControlError {
  const remedy = 'check the connection to the cluster, or raise --ttl';
  const cause = 'an outage, a suspension or a jump of the clock';
  return new ControlError(
    ExitCode.Error,
    `could not confirm the lease in time (${cause}), and ${consequence}; ${remedy}`,
  );
}

/** Renews the lease often, and resolves when only the reserve is left of its confirmed time. */
async function renewWhileConfirmed(lease: Lease, signal: AbortSignal): Promise<undefined> {
  const intervalMs = Math.min(RENEWAL_INTERVAL_MS_MAX, (lease.ttlSeconds * 1000) / RENEWALS_PER_TTL);
  const renewOrEnd = (): boolean => {
    lease.renewNow();
    return !isConfirmed(lease);
  };
  const delayMs = () => Math.min(intervalMs, lease.confirmedMs - findReserveMs(lease));
  await poll(realClock, renewOrEnd, { delayMs, signal });
}
