/**
 * A pool of task threads for long work that must not block the main thread or a member's turn. It is created
 * lazily.
 *
 * Two tasks run at a time; the others are queued. An idle thread exits after a timeout.
 * A pooled thread is never terminated from outside, because it may have a store open.
 */
import type { MessagePort } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import type { KvorumErrorCode } from '../base/errors.js';
import { StartError } from '../base/start-error.js';
import type { JobMessage } from '../guard/boot.js';
import type { FormatKeyFileTask, PackedKeyFile, ParseKeyFileTask } from '../key-file/format/packed.js';
import { inheritedOptions } from '../runtime/exec-argv.js';
import { lazyImport } from '../runtime/lazy-import.js';
import { platform } from '../runtime/platform.js';
import { type Failure, FailureError } from '../transport/failure.js';
import type {
  CertificateTask,
  DamagedMember,
  EncodedSnapshot,
  EncodeTask,
  ExportedMember,
  ExportTask,
  FoundStamp,
  InspectedMember,
  IssuedCertificates,
  RebuildTask,
  RestoredSnapshot,
  RestoreTask,
  SalvageTask,
  StoredMember,
  TaskOutcome,
} from '../transport/tasks.js';
import { bundledPath } from './bundled.js';
import { GuardedWorker } from './guarded-worker.js';
import { explainThreadError, NEEDS_GUARDS } from './process.js';

const loadPiscina = lazyImport(() => import('piscina'));

const THREADS_MAX = 2;
const IDLE_TIMEOUT_MS = 5_000;

/** The argument and the result of each job. */
interface Tasks {
  readonly encodeSnapshot: readonly [EncodeTask, EncodedSnapshot];
  readonly restoreSnapshot: readonly [RestoreTask, RestoredSnapshot];
  readonly issueCertificates: readonly [CertificateTask, IssuedCertificates];
  readonly inspectMember: readonly [StoredMember, InspectedMember];
  readonly rebuildMembers: readonly [RebuildTask, undefined];
  readonly verifyMember: readonly [StoredMember, Failure | undefined];
  readonly restoreStamp: readonly [Pick<StoredMember, 'directory'>, FoundStamp | undefined];
  readonly salvageMember: readonly [SalvageTask, bigint | undefined];
  readonly exportMember: readonly [ExportTask, ExportedMember | DamagedMember];
  readonly prepareMigration: readonly [StoredMember, Failure | undefined];
  readonly commitMigration: readonly [StoredMember, undefined];
  readonly parseKeyFile: readonly [ParseKeyFileTask, PackedKeyFile];
  readonly formatKeyFile: readonly [FormatKeyFileTask, Uint8Array];
}

const FAILURE_CODES: Readonly<Record<keyof Tasks, KvorumErrorCode>> = {
  encodeSnapshot: 'KVORUM_SNAPSHOT_FAILED',
  restoreSnapshot: 'KVORUM_SNAPSHOT_FAILED',
  issueCertificates: 'KVORUM_INVALID_CERTIFICATE',
  inspectMember: 'KVORUM_FILE_ACCESS',
  rebuildMembers: 'KVORUM_FILE_ACCESS',
  verifyMember: 'KVORUM_NO_SPACE',
  restoreStamp: 'KVORUM_SNAPSHOT_FAILED',
  salvageMember: 'KVORUM_SNAPSHOT_FAILED',
  exportMember: 'KVORUM_SNAPSHOT_FAILED',
  prepareMigration: 'KVORUM_FILE_ACCESS',
  commitMigration: 'KVORUM_FILE_ACCESS',
  parseKeyFile: 'KVORUM_INVALID_KEY_FILE',
  formatKeyFile: 'KVORUM_KEY_FILE_TOO_LARGE',
};

/** The jobs that load an addon: those that open a store, and on macOS those that sync a file. */
const ADDON_JOBS: readonly (keyof Tasks)[] = [
  ...(platform.hasFullSync ? (['encodeSnapshot'] as const) : []),
  'restoreSnapshot',
  'inspectMember',
  'rebuildMembers',
  'verifyMember',
  'restoreStamp',
  'salvageMember',
  'exportMember',
  'prepareMigration',
  'commitMigration',
];

let pool: Promise<Piscina> | undefined;

/**
 * Runs a job of workers/task.ts. Its port, if any, is transferred to the thread. Rejects with a one-line StartError if
 * the job fails. Its cause has the kind of the failure.
 */
export async function runTask<Name extends keyof Tasks>(name: Name, task: Tasks[Name][0]): Promise<Tasks[Name][1]> {
  const transferList = 'port' in task ? [task.port] : [];
  const run = NEEDS_GUARDS && ADDON_JOBS.includes(name) ? runGuarded : runPooled;
  const outcome = (await run(name, task, transferList)) as TaskOutcome<Tasks[Name][1]>;
  if ('value' in outcome) return outcome.value;
  throw new StartError(FAILURE_CODES[name], outcome.failure.message, { cause: new FailureError(outcome.failure) });
}

async function runPooled(name: string, task: unknown, transferList: MessagePort[]): Promise<unknown> {
  pool ??= taskPool(THREADS_MAX, IDLE_TIMEOUT_MS);
  return await (await pool).run(task, { name, transferList });
}

/** Runs a job in a thread of its own, because Piscina cannot guard its threads. */
async function runGuarded(name: string, task: unknown, transferList: MessagePort[]): Promise<unknown> {
  const entry = bundledPath('workers/task.js');
  const worker = new GuardedWorker({ name: 'kvorum-task', entry, job: { name, task }, transferList });
  const outcome = await new Promise((resolve, reject) => {
    worker.on('error', error => reject(explainThreadError(error)));
    worker.on('message', (message: JobMessage) => {
      if ('kvorumJobResult' in Object(message)) resolve(message.kvorumJobResult);
    });
  });
  await worker.terminate();
  return outcome;
}

/** Creates a pool of threads for jobs of workers/task.ts. It starts no thread before there is a job. */
export async function taskPool(maxThreads: number, idleTimeout: number): Promise<Piscina> {
  const { Piscina } = await loadPiscina();
  return new Piscina({
    filename: bundledPath('workers/task.js'),
    // A new thread looks up this job. If it is missing, Piscina also imports the bundle as an ES module, and Node
    // scans the whole source for exports.
    name: 'encodeSnapshot' satisfies keyof Tasks,
    minThreads: 0,
    maxThreads,
    idleTimeout,
    ...inheritedOptions(),
  });
}
