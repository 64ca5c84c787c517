/**
 * Publishes information about this member to the cluster, and retries each proposal until it is applied:
 *
 *     after a start           its name and client URLs
 *     quota exceeded          the NOSPACE alarm
 *     while it is the leader  the cluster version: that of this release, or the target of an enabled downgrade (as etcd);
 *                             the release of checkpoints that were made before the cluster's last start
 */
import { CLUSTER_VERSION } from '../../base/version.js';
import type { MemberBoot, MemberIdentity } from '../../transport/control.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import { encode } from '../../wire/schema.js';
import type { Members } from '../membership/members.js';
import type { OpenState } from '../open.js';
import type { Proposals } from '../pending/proposals.js';
import type { RequestIds } from '../pending/request-ids.js';

/** A proposal that is not applied after this time may have been lost with its leader and is retried. */
const RETRY_DELAY_MS = 1_000;

/** etcd's monitorVersionInterval. */
const VERSION_CHECK_INTERVAL_MS = 4_000;

interface PendingPublish {
  wanted: boolean;
  proposedMs: number;
}

export class Publisher {
  readonly #identity: MemberIdentity;
  readonly #session: bigint;
  readonly #proposals: Proposals;
  readonly #requestIds: RequestIds;
  readonly #attributes: PendingPublish = { wanted: true, proposedMs: Number.NEGATIVE_INFINITY };
  readonly #version: PendingPublish = { wanted: false, proposedMs: Number.NEGATIVE_INFINITY };
  readonly #alarm: PendingPublish = { wanted: false, proposedMs: Number.NEGATIVE_INFINITY };
  /** Removes the checkpoints that were made before the cluster's last start. */
  readonly #release: PendingPublish = { wanted: false, proposedMs: Number.NEGATIVE_INFINITY };

  #wantedVersion: string = CLUSTER_VERSION;
  #versionCheckDueMs = Number.NEGATIVE_INFINITY;

  constructor(
    { identity, session }: Pick<MemberBoot, 'identity' | 'session'>,
    proposals: Proposals,
    requestIds: RequestIds,
  ) {
    this.#identity = identity;
    this.#session = session;
    this.#proposals = proposals;
    this.#requestIds = requestIds;
  }

  /** Whether this start's attributes are applied. Only then is the member ready. */
  get published(): boolean {
    return !this.#attributes.wanted;
  }

  /**
   * Makes the proposals that are due. `leaderMembers` is the member table if this member leads, otherwise undefined.
   */
  offer(nowMs: number, { applier, checkpoints }: OpenState, leaderMembers: Members | undefined): void {
    this.#alarm.wanted = applier.wantsNoSpaceAlarm;
    if (this.#due(this.#alarm, nowMs))
      this.#propose(InternalField.Alarm, applier.noSpaceRequest(checkpoints.stateEpoch), nowMs);
    if (this.#due(this.#attributes, nowMs)) {
      const { id, name, clientUrls } = this.#identity;
      const request = encode('membershippb.ClusterMemberAttrSetRequest', {
        member_ID: id,
        member_attributes: { name, client_urls: [...clientUrls] },
      });
      this.#propose(InternalField.ClusterMemberAttrSet, request, nowMs);
    }
    this.#release.wanted = leaderMembers !== undefined && checkpoints.hasOthersThan(this.#session);
    if (this.#due(this.#release, nowMs)) {
      const request = encode('kvorumpb.HostRequest', { session: this.#session, release_others: true });
      this.#propose(InternalField.Checkpoint, request, nowMs);
    }
    this.#checkVersion(nowMs, leaderMembers);
    if (this.#due(this.#version, nowMs)) {
      const request = encode('membershippb.ClusterVersionSetRequest', { ver: this.#wantedVersion });
      this.#propose(InternalField.ClusterVersionSet, request, nowMs);
    }
  }

  /** Schedules an immediate cluster version check. Called when a new leader has committed an entry in its term. */
  leads(): void {
    this.#versionCheckDueMs = Number.NEGATIVE_INFINITY;
  }

  /** Called for each applied entry. `isOwn` is whether this member proposed it since it started. */
  applied(field: number, isOwn: boolean): void {
    if (field === InternalField.ClusterMemberAttrSet && isOwn) this.#attributes.wanted = false;
    if (field === InternalField.ClusterVersionSet) this.#version.wanted = false;
  }

  #checkVersion(nowMs: number, leaderMembers: Members | undefined): void {
    if (leaderMembers === undefined) this.#version.wanted = false;
    else if (nowMs >= this.#versionCheckDueMs) {
      this.#versionCheckDueMs = nowMs + VERSION_CHECK_INTERVAL_MS;
      const { enabled, targetVersion } = leaderMembers.downgrade;
      this.#wantedVersion = enabled ? targetVersion : CLUSTER_VERSION;
      this.#version.wanted = leaderMembers.clusterVersion !== this.#wantedVersion;
    }
  }

  #due(pending: PendingPublish, nowMs: number): boolean {
    if (!pending.wanted || nowMs - pending.proposedMs < RETRY_DELAY_MS) return false;
    pending.proposedMs = nowMs;
    return true;
  }

  #propose(field: InternalField, request: Uint8Array, nowMs: number): void {
    const counter = this.#requestIds.nextCounter();
    const data = encodeInternalRequest(field, request, this.#requestIds.prefix, counter);
    this.#proposals.add(counter, data, nowMs);
  }
}
