/** Collects the status of a cluster: from its lab if it has one, and otherwise from its members. */

import { invalidOption, StartError } from '../../base/start-error.js';
import type { Member } from '../../client/client.js';
import type { ClusterState } from '../../lab/responses.js';
import { measureHistory, type StoreHistory } from '../../lab/space.js';
import { createRoute } from '../../load/route.js';
import { readVariable } from '../args/parse.js';
import { LOGIN_REMEDY } from '../connect/credentials.js';
import { parseLabUrl, requestLab } from '../connect/lab-client.js';
import { isUnanswered, type Probe, probeEndpoint, requiresLogin } from '../connect/probe.js';
import type { RunningCluster, Target } from '../connect/running-cluster.js';
import { isSameEndpoint, type Server } from '../connect/server.js';
import { type Metrics, readMetrics } from '../connect/server-metrics.js';
import {
  type ProbedMember,
  reportFromLab,
  reportFromProbes,
  reportUnavailable,
  type StatusReport,
  type StoreFacts,
  UNKNOWN_STORE,
} from './report.js';

/** The lab responds at once unless its process is blocked, so this timeout can be generous. */
const LAB_TIMEOUT_MS = 10_000;

/** Returns the status of a command's cluster. Rejects with StartError. */
export function collectStatus({ server, cluster }: Target, timeoutMs: number): Promise<StatusReport> {
  if (cluster !== undefined) return collectLocal(cluster, server, timeoutMs);
  return collectRemote(server, readVariable(process.env, 'KVORUM_LAB'), timeoutMs);
}

/** Returns the status of a cluster on this machine. Rejects with StartError. */
async function collectLocal(cluster: RunningCluster, server: Server, timeoutMs: number): Promise<StatusReport> {
  if (cluster.labUrl !== undefined) {
    const state = await readLabState(cluster.labUrl);
    if (state === undefined) return reportUnavailable(`The cluster's process ${cluster.pid} does not respond.`);
    const urls = cluster.members
      .filter(({ id }) => isRunning(state, id))
      .map(({ clientUrls }) => clientUrls[0] as string);
    return reportFromLab(state, await probeAll(urls, server, timeoutMs, false));
  }
  const urls = cluster.members.flatMap(({ clientUrls, isListening }) => (isListening ? clientUrls.slice(0, 1) : []));
  const probes = await probeAll(urls, server, timeoutMs, true);
  checkAccess(probes);
  const listed = findMemberList(probes) ?? [];
  const recorded = cluster.members.map(({ name, id, clientUrls: [endpoint], isListening, failure }): ProbedMember => {
    const probe = isListening ? probes.find(each => each.endpoint === endpoint) : undefined;
    const isLearner = listed.some(member => member.id.toString(16) === id && member.isLearner);
    return { name, id, endpoint, isLearner, isDown: !isListening, failure, probe };
  });
  // The record lacks members that have never started, and those in other processes.
  const others = listed.filter(({ id }) => !recorded.some(each => each.id === id.toString(16)));
  const otherUrls = others.flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const otherProbes = await probeAll(otherUrls, server, timeoutMs, true);
  return reportFromProbes(
    [...recorded, ...others.map(member => toProbedMember(member, otherProbes))],
    await readStoreFacts(probes, server, timeoutMs),
  );
}

/** Returns the status of the cluster at the endpoints of `server`. `labUrl` may be its lab. Rejects with StartError. */
async function collectRemote(server: Server, labUrl: string | undefined, timeoutMs: number): Promise<StatusReport> {
  const state = labUrl === undefined ? undefined : await readLabState(labUrl);
  if (
    state !== undefined &&
    server.endpoints.every(url => state.members.some(({ endpoint }) => isSameEndpoint(endpoint, url)))
  ) {
    const urls = state.members.filter(({ id }) => isRunning(state, id)).map(({ endpoint }) => endpoint);
    return reportFromLab(state, await probeAll(urls, server, timeoutMs, false));
  }
  const given = await probeAll(server.endpoints, server, timeoutMs, true);
  checkAccess(given);
  if (new Set(given.flatMap(({ status }) => status?.clusterId ?? [])).size > 1) {
    throw invalidOption(`the endpoints ${server.endpoints.join(',')} belong to different clusters; name those of one`);
  }
  const listed = findMemberList(given);
  if (listed === undefined) return reportUnavailable(describeFailure(given));
  const isAsked = ({ id, clientUrls }: Member): boolean =>
    given.some(
      ({ status, endpoint }) => status?.memberId === id || clientUrls.some(url => isSameEndpoint(url, endpoint)),
    );
  const others = listed.filter(member => !isAsked(member)).flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const probes = [...given, ...(await probeAll(others, server, timeoutMs, true))];
  const members = listed.map(member => toProbedMember(member, probes));
  const sorted = members.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  return reportFromProbes(sorted, await readStoreFacts(probes, server, timeoutMs));
}

/** Reads the metrics of the most up-to-date member. etcd before 3.6 also reports its quota only there. */
async function readStoreFacts(probes: readonly Probe[], { tls }: Server, timeoutMs: number): Promise<StoreFacts> {
  const { endpoint, status } = sortByProgress(probes).find(probe => probe.status !== undefined) ?? {};
  if (endpoint === undefined || status === undefined) return UNKNOWN_STORE;
  const metrics = await readMetrics([createRoute(endpoint, tls)], timeoutMs);
  const quotaBytes = status.dbSizeQuotaBytes || (metrics.get('etcd_server_quota_backend_bytes') ?? 0);
  return { quotaBytes: quotaBytes > 0 ? quotaBytes : null, history: readHistory(metrics) };
}

function readHistory(metrics: Metrics): StoreHistory | null {
  const keys = metrics.get('etcd_debugging_mvcc_keys_total');
  const revision = metrics.get('etcd_debugging_mvcc_current_revision');
  const compactRevision = metrics.get('etcd_debugging_mvcc_compact_revision');
  // The gauges are 0 in etcd's gRPC proxy, which has no store, and in a member that has not set them yet.
  const hasStore = (metrics.get('etcd_mvcc_db_total_size_in_bytes') ?? 0) > 0;
  if (!hasStore || keys === undefined || revision === undefined || compactRevision === undefined) return null;
  return measureHistory({ keys, revision, compactRevision, keyRevisions: metrics.get('kvorum_key_revisions') });
}

/** Returns undefined if the lab does not respond, or belongs to a real etcd, whose state has few fields. */
export async function readLabState(url: string): Promise<ClusterState | undefined> {
  const request = requestLab(parseLabUrl(url), 'state', { signal: AbortSignal.timeout(LAB_TIMEOUT_MS) });
  const state = await request.catch(() => undefined);
  return 'server' in Object(state) ? undefined : (state as ClusterState | undefined);
}

function probeAll(urls: readonly string[], server: Server, timeoutMs: number, isThorough: boolean): Promise<Probe[]> {
  return Promise.all(urls.map(url => probeEndpoint(url, { server, timeoutMs, isThorough })));
}

/** Throws StartError if the members reject the command, which says nothing about their health. */
function checkAccess(probes: readonly Probe[]): void {
  if (probes.some(({ status }) => status !== undefined)) return;
  const failure = probes.find(each => each.failure !== undefined && !isUnanswered(each.failure))?.failure;
  if (failure === undefined) return;
  const remedy = requiresLogin(failure) ? LOGIN_REMEDY : '';
  throw new StartError('KVORUM_COMMAND_FAILED', `${failure.message}${remedy}`);
}

/** Returns the list of the member that has applied the most entries. */
function findMemberList(probes: readonly Probe[]): readonly Member[] | undefined {
  return sortByProgress(probes).find(({ members }) => members !== undefined)?.members;
}

function sortByProgress(probes: readonly Probe[]): Probe[] {
  const applied = ({ status }: Probe): number => status?.raftAppliedIndex ?? 0;
  return probes.toSorted((a, b) => applied(b) - applied(a));
}

function toProbedMember({ id, name, clientUrls, isLearner }: Member, probes: readonly Probe[]): ProbedMember {
  const probe =
    probes.find(({ status }) => status?.memberId === id) ??
    probes.find(
      ({ status, endpoint }) => status === undefined && clientUrls.some(url => isSameEndpoint(url, endpoint)),
    );
  const hex = id.toString(16);
  return {
    name: name || hex,
    id: hex,
    endpoint: probe?.endpoint ?? clientUrls[0],
    isLearner,
    isDown: name === '',
    probe,
  };
}

function describeFailure(probes: readonly Probe[]): string {
  const { endpoint, status, failure } = probes.find(({ hasResponded }) => hasResponded) ?? (probes[0] as Probe);
  if (status !== undefined) return `${endpoint} does not list the members; name a voting member with --endpoints.`;
  if (probes.some(({ hasResponded }) => hasResponded)) return `No quorum: ${endpoint} cannot complete a login.`;
  return `No member responds at ${probes.map(each => each.endpoint).join(', ')} (${failure?.message}).`;
}

function isRunning({ members }: ClusterState, id: string): boolean {
  return members.some(member => member.id === id && member.state === 'running');
}
