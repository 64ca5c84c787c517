/**
 * Entry point of a task thread. Every export is a job that the pool runs by name. A job's module is loaded on first
 * use, not when the pool starts.
 */

import type { FormatKeyFileTask, PackedKeyFile, ParseKeyFileTask } from '../src/key-file/format/packed.js';
import { conserveAddressSpace } from '../src/transport/address-space.js';
import { classifySystemError, type Failure } from '../src/transport/failure.js';
import { StoreGate } from '../src/transport/store-gate.js';
import type {
  CertificateTask,
  ComparePasswordTask,
  DamagedMember,
  EncodedSnapshot,
  EncodeTask,
  ExportedMember,
  ExportTask,
  FoundStamp,
  HashPasswordTask,
  InspectedMember,
  IssuedCertificates,
  RebuildTask,
  RestoredSnapshot,
  RestoreTask,
  SalvageTask,
  StoredMember,
  TaskOutcome,
} from '../src/transport/tasks.js';

conserveAddressSpace();

export function encodeSnapshot(task: EncodeTask): Promise<TaskOutcome<EncodedSnapshot>> {
  return import('../src/tasks/encode-snapshot.js').then(jobs => jobs.encodeSnapshot(task)).catch(reportSystemError);
}

export function restoreSnapshot(task: RestoreTask): Promise<TaskOutcome<RestoredSnapshot>> {
  return runStoreJob(import('../src/tasks/restore-snapshot.js'), jobs => jobs.restoreSnapshot(task));
}

export function inspectMember(task: StoredMember): Promise<TaskOutcome<InspectedMember>> {
  return runStoreJob(import('../src/tasks/rebuild-members.js'), jobs => jobs.inspectMember(task));
}

export function rebuildMembers(task: RebuildTask): Promise<TaskOutcome<undefined>> {
  return runStoreJob(import('../src/tasks/rebuild-members.js'), jobs => jobs.rebuildMembers(task));
}

export function verifyMember(task: StoredMember): Promise<TaskOutcome<Failure | undefined>> {
  return runStoreJob(import('../src/tasks/replay-log.js'), jobs => jobs.verifyMember(task));
}

export function restoreStamp(task: Pick<StoredMember, 'directory'>): Promise<TaskOutcome<FoundStamp | undefined>> {
  return runStoreJob(import('../src/tasks/salvage-member.js'), jobs => jobs.restoreStamp(task));
}

export function salvageMember(task: SalvageTask): Promise<TaskOutcome<bigint | undefined>> {
  return runStoreJob(import('../src/tasks/salvage-member.js'), jobs => jobs.salvageMember(task));
}

export function exportMember(task: ExportTask): Promise<TaskOutcome<ExportedMember | DamagedMember>> {
  return runStoreJob(import('../src/tasks/export-member.js'), jobs => jobs.exportMember(task));
}

export function prepareMigration(task: StoredMember): Promise<TaskOutcome<Failure | undefined>> {
  return runStoreJob(import('../src/tasks/migrate-member.js'), jobs => jobs.prepareMigration(task));
}

export function commitMigration(task: StoredMember): Promise<TaskOutcome<undefined>> {
  return runStoreJob(import('../src/tasks/migrate-member.js'), jobs => jobs.commitMigration(task));
}

export async function issueCertificates(task: CertificateTask): Promise<TaskOutcome<IssuedCertificates>> {
  return { value: await (await import('../src/tasks/certificates.js')).issueCertificates(task) };
}

export async function parseKeyFile(task: ParseKeyFileTask): Promise<TaskOutcome<PackedKeyFile>> {
  return (await import('../src/tasks/key-files.js')).parseContents(task);
}

export async function formatKeyFile(task: FormatKeyFileTask): Promise<TaskOutcome<Uint8Array>> {
  return { value: (await import('../src/tasks/key-files.js')).formatEntries(task) };
}

export async function hashPassword(task: HashPasswordTask): Promise<string> {
  return (await import('../src/tasks/passwords.js')).hashPassword(task);
}

export async function comparePassword(task: ComparePasswordTask): Promise<boolean> {
  return (await import('../src/tasks/passwords.js')).comparePassword(task);
}

/** Runs a job that opens a store, once its module is loaded. */
function runStoreJob<Jobs, Value>(
  loading: Promise<Jobs>,
  run: (jobs: Jobs) => TaskOutcome<Value> | Promise<TaskOutcome<Value>>,
): Promise<TaskOutcome<Value>> {
  return loading.then(jobs => StoreGate.ofThisThread().inside(async () => run(jobs))).catch(reportSystemError);
}

/** A thrown error would reach the host without its code. Any error that is not the system's is a bug, and is thrown. */
function reportSystemError(error: unknown): TaskOutcome<never> {
  const failure = classifySystemError(error);
  if (failure.kind === 'other') throw error;
  return { failure };
}
