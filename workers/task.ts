/**
 * Entry point of a task thread. Every export is a job that the pool runs by name. A job's module is loaded on first
 * use, not when the pool starts.
 */
import { conserveAddressSpace } from '../src/transport/address-space.js';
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

export async function encodeSnapshot(task: EncodeTask): Promise<TaskOutcome<EncodedSnapshot>> {
  return (await import('../src/tasks/encode-snapshot.js')).encodeSnapshot(task);
}

export async function restoreSnapshot(task: RestoreTask): Promise<TaskOutcome<RestoredSnapshot>> {
  const { restoreSnapshot: restore } = await import('../src/tasks/restore-snapshot.js');
  return await StoreGate.ofThisThread().inside(() => restore(task));
}

export async function inspectMember(task: StoredMember): Promise<TaskOutcome<InspectedMember>> {
  const { inspectMember: inspect } = await import('../src/tasks/rebuild-members.js');
  return await StoreGate.ofThisThread().inside(() => inspect(task));
}

export async function rebuildMembers(task: RebuildTask): Promise<TaskOutcome<undefined>> {
  const { rebuildMembers: rebuild } = await import('../src/tasks/rebuild-members.js');
  return await StoreGate.ofThisThread().inside(() => rebuild(task));
}

export async function verifyMember(task: StoredMember): Promise<TaskOutcome<string | undefined>> {
  const { verifyMember: verify } = await import('../src/tasks/replay-log.js');
  return await StoreGate.ofThisThread().inside(() => verify(task));
}

export async function restoreStamp(
  task: Pick<StoredMember, 'directory'>,
): Promise<TaskOutcome<FoundStamp | undefined>> {
  const { restoreStamp: restore } = await import('../src/tasks/salvage-member.js');
  return await StoreGate.ofThisThread().inside(async () => restore(task));
}

export async function salvageMember(task: SalvageTask): Promise<TaskOutcome<bigint | undefined>> {
  const { salvageMember: salvage } = await import('../src/tasks/salvage-member.js');
  return await StoreGate.ofThisThread().inside(async () => salvage(task));
}

export async function exportMember(task: ExportTask): Promise<TaskOutcome<ExportedMember | DamagedMember>> {
  const { exportMember: save } = await import('../src/tasks/export-member.js');
  return await StoreGate.ofThisThread().inside(() => save(task));
}

export async function prepareMigration(task: StoredMember): Promise<TaskOutcome<string | undefined>> {
  const { prepareMigration: prepare } = await import('../src/tasks/migrate-member.js');
  return await StoreGate.ofThisThread().inside(async () => prepare(task));
}

export async function commitMigration(task: StoredMember): Promise<TaskOutcome<undefined>> {
  const { commitMigration: commit } = await import('../src/tasks/migrate-member.js');
  return await StoreGate.ofThisThread().inside(async () => commit(task));
}

export async function issueCertificates(task: CertificateTask): Promise<TaskOutcome<IssuedCertificates>> {
  return { value: await (await import('../src/tasks/certificates.js')).issueCertificates(task) };
}

export async function hashPassword(task: HashPasswordTask): Promise<string> {
  return (await import('../src/tasks/passwords.js')).hashPassword(task);
}

export async function comparePassword(task: ComparePasswordTask): Promise<boolean> {
  return (await import('../src/tasks/passwords.js')).comparePassword(task);
}
