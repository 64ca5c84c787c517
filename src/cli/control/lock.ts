/**
 * `kvorum lock NAME [COMMAND ARGS…]`: holds a lock until interrupted, or while a command runs. The command finds the
 * lock in ETCD_LOCK_KEY and ETCD_LOCK_REV, and is stopped if the lock is lost.
 */
import type { Lock } from '../../client/client.js';
import { encodeRange } from '../../client/kv/requests.js';
import { STOP_TIMEOUT_MS, Watchdog } from '../../host/data/watchdog.js';
import { stopProcessTree } from '../../runtime/process-tree.js';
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
      try {
        return await runWith(lock, program, args);
      } finally {
        if (!lock.lost.aborted) await lock.unlock();
      }
    }
    const response = await client.channel.unary(Method.KvRange, encodeRange(lock.keyBytes, undefined));
    output.range(decode('etcdserverpb.RangeResponse', response));
    await Promise.race([signal, lock.lost].map(whenAborted));
    if (lock.lost.aborted) throw new ControlError(ExitCode.Error, 'session expired');
    await lock.unlock();
    return 0;
  },
};

/** Runs a command with the lock's variables and returns its exit code. Rejects with ControlError if the lock is lost. */
async function runWith(lock: Lock, program: string, args: readonly string[]): Promise<number> {
  const env = { ...process.env, ETCD_LOCK_KEY: lock.key, ETCD_LOCK_REV: String(lock.revision) };
  // The lock also ends with this process, even if that is killed.
  const watchdog = new Watchdog({});
  const spareDescendants = terminateDescendantsOnExit();
  let pid: number | undefined;
  const running = runUserCommand(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] }, target => {
    pid = target;
    watchdog.update({ processes: [{ target, stopSignal: 'SIGTERM' }] });
  }).catch((error: Error) => {
    throw new ControlError(ExitCode.Error, error.message);
  });
  try {
    await Promise.race([running, whenAborted(lock.lost)]);
    if (!lock.lost.aborted) return (await running).exitCode;
    if (pid !== undefined) await stopProcessTree(pid, STOP_TIMEOUT_MS);
    await running;
    throw new ControlError(ExitCode.Error, `session expired; stopped ${program}, because it no longer had the lock`);
  } finally {
    // The command may have started a daemon on purpose.
    spareDescendants?.();
    await watchdog.dismiss();
  }
}
