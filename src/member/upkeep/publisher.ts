/**
 * Proposes what the cluster has to know of this member, and repeats each proposal until it is applied:
 *
 *     after a start           its name and client URLs
 *     quota exceeded          the NOSPACE alarm
 *     while it is the leader  the cluster version: that of this release, or the target of an enabled downgrade (as etcd);
 *                             the end of checkpoints that were made before the cluster's last start
 */
import { CLUSTER_VERSION } from '../../base/version.js';
import type { MemberBoot, MemberIdentity } from '../../transport/control.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import { encode } from '../../wire/schema.js';
import type { Members } from '../membership/members.js';
import type { OpenState } from '../open.js';
import type { Proposals } from '../pending/proposals.js';

/** A proposal that is not applied after this time may have been lost with its leader and is made again. */
const againMs = 1_000;

/** etcd's monitorVersionInterval. */
const versionCheckMs = 4_000;

interface Wish {
  wanted: boolean;
  askedMs: number;
}

export class Publisher {
  readonly #identity: MemberIdentity;
  readonly #session: bigint;
  readonly #proposals: Proposals;
  readonly #attributes: Wish = { wanted: true, askedMs: Number.NEGATIVE_INFINITY };
  readonly #version: Wish = { wanted: false, askedMs: Number.NEGATIVE_INFINITY };
  readonly #alarm: Wish = { wanted: false, askedMs: Number.NEGATIVE_INFINITY };
  /** Removes the checkpoints that were made before the cluster's last start. */
  readonly #release: Wish = { wanted: false, askedMs: Number.NEGATIVE_INFINITY };

  #wantedVersion: string = CLUSTER_VERSION;
  #versionCheckDueMs = Number.NEGATIVE_INFINITY;

  constructor({ identity, session }: Pick<MemberBoot, 'identity' | 'session'>, proposals: Proposals) {
    this.#identity = identity;
    this.#session = session;
    this.#proposals = proposals;
  }

  /** Whether this start's attributes are applied. Only then is the member ready. */
  get published(): boolean {
    return !this.#attributes.wanted;
  }

  /** Makes the proposals that are due. `led` is the member table if this member leads, otherwise undefined. */
  offer(nowMs: number, { applier, checkpoints }: OpenState, led: Members | undefined): void {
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
    this.#release.wanted = led !== undefined && checkpoints.hasOthersThan(this.#session);
    if (this.#due(this.#release, nowMs)) {
      const request = encode('kvorumpb.LabRequest', { session: this.#session, release_others: true });
      this.#propose(InternalField.Lab, request, nowMs);
    }
    this.#checkVersion(nowMs, led);
    if (this.#due(this.#version, nowMs)) {
      const request = encode('membershippb.ClusterVersionSetRequest', { ver: this.#wantedVersion });
      this.#propose(InternalField.ClusterVersionSet, request, nowMs);
    }
  }

  /** This member has become leader and committed an entry in its term: the cluster version is checked now. */
  leads(): void {
    this.#versionCheckDueMs = Number.NEGATIVE_INFINITY;
  }

  /** An entry was applied. `mine`: this member has proposed it since its start. */
  applied(field: number, mine: boolean): void {
    if (field === InternalField.ClusterMemberAttrSet && mine) this.#attributes.wanted = false;
    if (field === InternalField.ClusterVersionSet) this.#version.wanted = false;
  }

  #checkVersion(nowMs: number, led: Members | undefined): void {
    if (led === undefined) this.#version.wanted = false;
    else if (nowMs >= this.#versionCheckDueMs) {
      this.#versionCheckDueMs = nowMs + versionCheckMs;
      const { enabled, targetVersion } = led.downgrade;
      this.#wantedVersion = enabled ? targetVersion : CLUSTER_VERSION;
      this.#version.wanted = led.clusterVersion !== this.#wantedVersion;
    }
  }

  #due(wish: Wish, nowMs: number): boolean {
    if (!wish.wanted || nowMs - wish.askedMs < againMs) return false;
    wish.askedMs = nowMs;
    return true;
  }

  #propose(field: InternalField, request: Uint8Array, nowMs: number): void {
    const counter = this.#proposals.nextCounter();
    const idMember = Number(this.#identity.id & 0xffffn);
    const data = encodeInternalRequest(field, request, idMember, counter);
    this.#proposals.add(counter, data, nowMs);
  }
}
