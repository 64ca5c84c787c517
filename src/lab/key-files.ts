/**
 * Exports and imports key files for the console, with the code of `kvorum export` and `kvorum import`.
 *
 * This thread serves all clients. A task thread therefore parses and formats the files, and loops over all keys pause.
 */
import { createHash } from 'node:crypto';
import type { EtcdClient } from '../client/client.js';
import { hasEtcdMessage } from '../client/errors.js';
import { classify } from '../client/retry/failure.js';
import type { Reader } from '../host/auth/read-access.js';
import type { Resources } from '../host/cluster/resources.js';
import { digestKeys, noteImport } from '../host/data/loaded-key-file.js';
import { runTask } from '../host/tasks.js';
import type { KeyEntry, KeyFile } from '../key-file/format/entries.js';
import { packEntries, unpackEntries } from '../key-file/format/packed.js';
import {
  applyImport,
  exportKeys,
  type ImportPlan,
  type ImportResult,
  type KeyChange,
  planImport,
} from '../key-file/index.js';
import { nextRound } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { decodeField, encodeField } from './encoding.js';
import { LabError, toLabError } from './error.js';
import type { BodyOf } from './fields.js';
import { checkImport } from './import-check.js';
import { PageBudget } from './page-budget.js';
import { EXPORT_FIELDS, IMPORT_FIELDS, parseQuery } from './queries.js';
import type { ClusterState, ImportReport } from './responses.js';

/** Maximum number of changes of each kind in a report. */
const LISTED_MAX = 100;
/** Hashing this many changes takes a few milliseconds. */
const ITEMS_PER_PAUSE = 2_000;

export interface ExportedFile {
  readonly contentType: string;
  readonly contents: Uint8Array;
  readonly exported: number;
  readonly leased: number;
}

/** Returns the response to `GET /lab/export`. */
export async function exportKeyFile(
  client: EtcdClient,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<ExportedFile> {
  const params = parseQuery('export', EXPORT_FIELDS, query) as BodyOf<typeof EXPORT_FIELDS> | string;
  if (typeof params === 'string') throw new LabError(400, 'query', params);
  const { format = 'yaml' } = params;
  if (format !== 'yaml' && format !== 'json') {
    throw new LabError(400, 'query', `export: format must be yaml or json, got ${format}`);
  }
  const prefix = decodeField('prefix', params.prefix, params.prefix64);
  const encode = (entries: readonly KeyEntry[]) => runTask('formatKeyFile', { entries: packEntries(entries), format });
  return { contentType: `application/${format}`, ...(await exportKeys(client, { prefix, format, signal, encode })) };
}

/** The cluster of an import, and the user who makes it. */
interface ImportTarget {
  readonly client: EtcdClient;
  readonly reader: Reader;
  readonly state: ClusterState;
  readonly resources: Resources;
}

/** Returns the response to `POST /lab/import`. */
export async function importKeyFile(
  { client, reader, state, resources: { directory, options } }: ImportTarget,
  query: URLSearchParams,
  contents: Uint8Array,
  signal: AbortSignal,
): Promise<ImportReport> {
  const params = parseQuery('import', IMPORT_FIELDS, query) as BodyOf<typeof IMPORT_FIELDS> | string;
  if (typeof params === 'string') throw new LabError(400, 'query', params);
  const prefix = decodeField('prefix', params.prefix, params.prefix64);
  if (prefix !== undefined && params.replace !== true) {
    throw new LabError(400, 'query', 'import: a prefix only limits what replace deletes; add replace=true, or omit it');
  }
  const file = await parseOnTaskThread(contents, params.name ?? 'file');
  const replacePrefix = params.replace === true ? (prefix ?? '') : undefined;
  const compare = (): Promise<ImportPlan> => planImport(client, file, { replacePrefix, signal });
  const plan = await compare();
  if (params.dryRun === true) checkImport(plan, reader, state, options.settings.maxRequestBytes);
  const digest = await hashChanges(plan);
  if (params.plan !== undefined && params.plan !== digest) {
    throw new LabError(
      409,
      'plan',
      'nothing was imported: keys have changed since the dry run; review the changes again',
    );
  }
  const filter = (wanted: KeyChange['kind']): KeyChange[] => plan.changes.filter(({ kind }) => kind === wanted);
  const [creates, updates, deletes] = [filter('create'), filter('update'), filter('delete')];
  const planned = { created: creates.length, updated: updates.length, deleted: deletes.length, conflicts: [] };
  const { conflicts, ...counts } = params.dryRun === true ? planned : await writePlan(client, plan, compare, signal);
  const isComplete = params.dryRun !== true && conflicts.length === 0;
  if (isComplete && directory.findLoss() === undefined) noteImport(directory.path, digestKeys(contents));
  const breaking = updates.filter(({ breaksJson }) => breaksJson);
  const listed = [deletes, updates, creates].flatMap(changes => changes.slice(0, LISTED_MAX));
  return {
    ...counts,
    unchanged: plan.unchanged,
    leased: plan.leased.length,
    conflicts: conflicts.length,
    ...(breaking.length > 0 && { brokenJson: breaking.length }),
    changes: new PageBudget().takeFrom(
      listed.map(({ kind, key, breaksJson }) => ({
        kind,
        ...encodeField('key', key),
        ...(breaksJson && { breaksJson }),
      })),
    ),
    warnings: file.warnings,
    plan: digest,
  };
}

async function parseOnTaskThread(contents: Uint8Array, name: string): Promise<KeyFile> {
  const file = await runTask('parseKeyFile', { contents, name });
  const entries: KeyEntry[] = [];
  await forEachWithPauses(unpackEntries(file.entries), entry => entries.push(entry));
  return { ...file, entries };
}

/**
 * Applies a plan. An error has the code `partial` if changes may have been written. After any other error, none were.
 * `compare` makes the plan again.
 */
async function writePlan(
  client: EtcdClient,
  plan: ImportPlan,
  compare: () => Promise<ImportPlan>,
  signal: AbortSignal,
): Promise<ImportResult> {
  let done = 0;
  const uncertain: unknown[] = [];
  const onWriteError = (error: unknown): void => {
    if (classify(error).outcome === 'unknown') uncertain.push(error);
  };
  const isUnwritten = async (): Promise<boolean> => {
    if (done > 0 || !uncertain.every(error => hasEtcdMessage(error, EtcdErrorCode.NoSpace))) return false;
    // etcd may apply the write that exceeds its quota, but does so before it responds.
    return uncertain.length === 0 || (await hashChanges(await compare())) === (await hashChanges(plan));
  };
  try {
    return await applyImport(client, plan, { signal, onWriteError, onProgress: count => (done = count) });
  } catch (error) {
    if (await isUnwritten().catch(() => false)) throw error;
    const { status, message } = toLabError(error);
    const failure = `the import stopped after ${done} of ${plan.changes.length} changes`;
    throw new LabError(status, 'partial', `${failure}: ${message}`);
  }
}

/** Covers the current revisions and values, so that an import overwrites only the values that the dry run saw. */
async function hashChanges({ changes }: ImportPlan): Promise<string> {
  const hash = createHash('sha256');
  await forEachWithPauses(changes, ({ kind, key, value, modRevision, previousChecksum }) => {
    hash.update(`${kind} ${modRevision} ${previousChecksum} ${key.length} ${value.length} `).update(key).update(value);
  });
  return hash.digest('hex');
}

/** Calls `visit` for each item, and lets the event loop run in between. */
async function forEachWithPauses<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % ITEMS_PER_PAUSE === 0) await nextRound(realClock);
  }
}
