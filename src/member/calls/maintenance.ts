/**
 * The Maintenance service, except for Alarm, which is a proposal like a put, and Snapshot, which is a stream.
 *
 *     Status         from the local state
 *     MoveLeader     on the leader only: starts a transfer, responds once the target is the leader
 *     Hash, HashKV   computed incrementally, between the other work of the turns
 *     Downgrade      confirmed read -> checks -> DowngradeInfoSet entry (not for VALIDATE)
 *     Defragment     background/defragmentation.ts
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ETCD_VERSION } from '../../base/version.js';
import { Histogram, type HistogramLayout } from '../../transport/metric-cells.js';
import { encodeConfState } from '../../wire/conf-state.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import { Method } from '../../wire/methods.js';
import { QUOTA_BYTES_DEFAULT } from '../../wire/quota.js';
import { decode, encode } from '../../wire/schema.js';
import { type AlarmMember, alarmName } from '../apply/alarms.js';
import type { Applier } from '../apply/applier.js';
import type { PeriodicTasks } from '../background/periodic-tasks.js';
import type { HostLink } from '../host-link.js';
import { downgradeTargetOf, parseTargetVersion } from '../membership/downgrade.js';
import type { OpenMember } from '../open.js';
import type { OpenCall } from '../pending/open-calls.js';
import type { Proposals } from '../pending/proposals.js';
import { CallRead, type Reads } from '../pending/reads.js';
import type { RequestIds } from '../pending/request-ids.js';
import { type MemberId, NO_MEMBER } from '../raft/types.js';

interface MaintenanceContext {
  readonly host: HostLink;
  readonly proposals: Proposals;
  readonly requestIds: RequestIds;
  readonly reads: Reads;
  readonly open: OpenMember;
  readonly requestTimeoutMs: number;
  readonly periodicTasks: PeriodicTasks;
}

const DowngradeAction = { Validate: 0, Enable: 1, Cancel: 2 } as const;

interface Transfer {
  readonly call: OpenCall;
  readonly target: MemberId;
  readonly startedMs: number;
}

/** Starts computing a hash; `done` receives the response in a later turn. Returns an error if it fails immediately. */
type BeginHash = (applier: Applier, done: (response: Uint8Array) => void) => EtcdErrorCode | undefined;

interface HashRequest {
  readonly call: OpenCall;
  readonly histogram: HistogramLayout;
  readonly begin: BeginHash;
}

export class Maintenance {
  readonly #context: MaintenanceContext;
  #transfers: Transfer[] = [];
  readonly #hashes = new Set<HashRequest>();
  #nowMs = 0;

  constructor(context: MaintenanceContext) {
    this.#context = context;
  }

  /** Serves a client's request. Returns an error if it fails immediately. Throws ProtoError. */
  open(method: number, call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    this.#nowMs = nowMs;
    switch (method) {
      case Method.Status:
        decode('etcdserverpb.StatusRequest', payload);
        this.#respondStatus(call);
        return undefined;
      case Method.MoveLeader:
        return this.#moveLeader(call, decode('etcdserverpb.MoveLeaderRequest', payload).targetID);
      case Method.Hash:
        decode('etcdserverpb.HashRequest', payload);
        return this.#hash({
          call,
          histogram: Histogram.hash,
          begin: (applier, done) => this.#hashBackend(applier, call, done),
        });
      case Method.HashKv: {
        const { revision } = decode('etcdserverpb.HashKVRequest', payload);
        const begin: BeginHash = (applier, done) => this.#hashKv(applier, call, revision, done);
        return this.#hash({ call, histogram: Histogram.hashRevision, begin });
      }
      case Method.Downgrade:
        return this.#downgrade(call, payload);
      case Method.Defragment:
        decode('etcdserverpb.DefragmentRequest', payload);
        this.#context.periodicTasks.defragmentation.request(call);
        return undefined;
      default:
        return EtcdErrorCode.UnknownMethod;
    }
  }

  /** Responds to the MoveLeader calls whose target is now the leader. Called each turn. */
  turn(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#transfers.length === 0) return;
    const { open, requestTimeoutMs } = this.#context;
    for (const { call, target, startedMs } of this.#transfers) {
      if (open.raft.leader === target) call.reply(EMPTY_BYTES);
      else if (nowMs - startedMs >= requestTimeoutMs) call.end(EtcdErrorCode.TimeoutLeaderTransfer);
    }
    this.#transfers = this.#transfers.filter(({ call }) => !call.closed);
  }

  /** Restarts the hashes in progress after a snapshot has replaced the state. */
  stateReplaced(): void {
    const hashes = [...this.#hashes];
    this.#hashes.clear();
    for (const request of hashes) {
      const error = this.#hash({ ...request });
      if (error !== undefined) request.call.end(error);
    }
  }

  #moveLeader(call: OpenCall, target: MemberId): EtcdErrorCode | undefined {
    const { open, host } = this.#context;
    const { raft, state } = open;
    if (!raft.isLeader) return EtcdErrorCode.NotLeader;
    const member = state.members.get(target);
    if (member === undefined || member.isLearner) return EtcdErrorCode.BadLeaderTransferee;
    host.log('info', 'leadership transfer starting', { 'transferee-member-id': target.toString(16) });
    // As in etcd the transfer is tried once. If the target does not take over, the call waits for its timeout.
    raft.transferLeadership(target);
    this.#transfers.push({ call, target, startedMs: this.#nowMs });
    this.turn(this.#nowMs);
    return undefined;
  }

  #hash(request: HashRequest): EtcdErrorCode | undefined {
    const { cells, state } = this.#context.open;
    const beganMs = performance.now();
    this.#hashes.add(request);
    request.call.handler = { ended: () => this.#hashes.delete(request) };
    return request.begin(state.applier, response => {
      // If the state was replaced in the meantime, this hash is obsolete and another one was started.
      if (!this.#hashes.has(request)) return;
      cells.observe(request.histogram, (performance.now() - beganMs) / 1_000);
      request.call.reply(response);
    });
  }

  #hashBackend(applier: Applier, call: OpenCall, done: (response: Uint8Array) => void): undefined {
    const { raft } = this.#context.open;
    applier.hashBackend(encodeConfState(raft.confState), hash => done(applier.hashReply(hash, raft.term)), call);
  }

  #hashKv(
    applier: Applier,
    call: OpenCall,
    revision: bigint,
    done: (response: Uint8Array) => void,
  ): EtcdErrorCode | undefined {
    const { raft } = this.#context.open;
    const isTooLow = revision < -BigInt(Number.MAX_SAFE_INTEGER);
    return applier.hashKv(
      Number(revision),
      () => raft.term,
      response => done(isTooLow ? withHashRevision(response, revision) : response),
      false,
      call,
    );
  }

  #downgrade(call: OpenCall, payload: Uint8Array): EtcdErrorCode | undefined {
    const { action, version } = decode('etcdserverpb.DowngradeRequest', payload);
    if (action < DowngradeAction.Validate || action > DowngradeAction.Cancel) return EtcdErrorCode.UnknownMethod;
    if (action !== DowngradeAction.Cancel && parseTargetVersion(version) === undefined) {
      return EtcdErrorCode.WrongDowngradeVersionFormat;
    }
    const confirmed = (): void => {
      const error = this.#handleDowngrade(call, action, version);
      if (error !== undefined) call.end(error);
    };
    this.#context.reads.add(new CallRead(call, confirmed));
    return undefined;
  }

  #handleDowngrade(call: OpenCall, action: number, version: string): EtcdErrorCode | undefined {
    const { open } = this.#context;
    const { clusterVersion, downgrade } = open.state.members;
    if (action === DowngradeAction.Cancel) {
      if (downgrade.enabled) this.#proposeDowngrade(call, { enabled: false, ver: '' });
      else call.reply(open.state.applier.downgradeReply(open.raft.term));
      return undefined;
    }
    if (clusterVersion === undefined) return EtcdErrorCode.ClusterVersionUnavailable;
    const target = parseTargetVersion(version);
    if (target !== downgradeTargetOf(clusterVersion)) return EtcdErrorCode.InvalidDowngradeTargetVersion;
    if (downgrade.enabled) return EtcdErrorCode.DowngradeInProcess;
    if (action === DowngradeAction.Enable) this.#proposeDowngrade(call, { enabled: true, ver: target });
    else call.reply(open.state.applier.downgradeReply(open.raft.term));
    return undefined;
  }

  #proposeDowngrade(call: OpenCall, info: { readonly enabled: boolean; readonly ver: string }): void {
    const { requestIds, proposals } = this.#context;
    const counter = requestIds.nextCounter();
    const body = encode('membershippb.DowngradeInfoSetRequest', info);
    const data = encodeInternalRequest(InternalField.DowngradeInfoSet, body, requestIds.prefix, counter);
    proposals.add(counter, data, this.#nowMs, call);
  }

  #respondStatus(call: OpenCall): void {
    const { boot, identity, limits, raft, state } = this.#context.open;
    const { quotaBackendBytes } = boot.settings;
    // A commit makes the sizes exact.
    state.store.commitIfDue(this.#nowMs, limits);
    const { sizeBytes, inUseBytes } = state.store.reportSizes();
    const revision = BigInt(state.applier.currentRevision);
    const response = encode('etcdserverpb.StatusResponse', {
      header: { cluster_id: boot.clusterId, member_id: identity.id, revision, raft_term: BigInt(raft.term) },
      version: ETCD_VERSION,
      dbSize: BigInt(sizeBytes),
      dbSizeInUse: BigInt(inUseBytes),
      dbSizeQuota: BigInt(quotaBackendBytes === 0 ? QUOTA_BYTES_DEFAULT : quotaBackendBytes),
      leader: raft.leader,
      raftIndex: BigInt(raft.committedIndex),
      raftTerm: BigInt(raft.term),
      raftAppliedIndex: BigInt(raft.appliedIndex),
      isLearner: state.members.get(raft.id)?.isLearner ?? false,
      storageVersion: state.members.clusterVersion ?? '',
      errors: statusErrors(raft.leader === NO_MEMBER, state.applier.alarms(), state.store.noSpaceReason),
      downgradeInfo: state.members.downgrade,
    });
    call.reply(response);
  }
}

/** Puts the requested revision back into a HashKVResponse if it is below the range of safe integers. */
function withHashRevision(response: Uint8Array, revision: bigint): Uint8Array {
  const decoded = decode('etcdserverpb.HashKVResponse', response);
  return encode('etcdserverpb.HashKVResponse', { ...decoded, hash_revision: revision });
}

/**
 * Builds StatusResponse.errors with etcd's texts, including the trailing space of an alarm. etcd has no text for a full
 * disk, because it exits in that case.
 */
function statusErrors(
  leaderless: boolean,
  alarms: readonly AlarmMember[],
  noSpaceReason: string | undefined,
): string[] {
  const errors = leaderless ? ['etcdserver: no leader'] : [];
  if (noSpaceReason !== undefined) errors.push(noSpaceReason);
  for (const { memberID, alarm } of alarms) errors.push(`memberID:${memberID} alarm:${alarmName(alarm)} `);
  return errors;
}
