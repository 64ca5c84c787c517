/**
 * Connects the local member to the others: one bridge for each link of the peer port, following the member table.
 */

import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cell } from '../../transport/control.js';
import type { LocalMember } from '../cluster/remote-members.js';
import { Bridge } from './bridge.js';
import { isTable } from './identity.js';
import type { PeerTable } from './peer-table.js';
import type { PeerPort } from './port/port.js';
import type { Greeting, MemberTable, PeerLink } from './port/types.js';

/** How long the link to a removed member stays open, so that it learns of its removal and responds to its client. */
const REMOVED_LINK_MS = 500;
/** The delay of the first campaign after a majority is connected, and the extra delay for each peer with a lower id. */
const CAMPAIGN_DELAY_MS = { first: 10, perPeer: 150 } as const;

const SAME_SNAPSHOT = 'stop all members and restore each from the same snapshot';

interface NetworkContext {
  readonly local: LocalMember;
  readonly port: PeerPort;
  readonly table: PeerTable;
  /** Called when a peer reports that the local member was removed. */
  readonly onRemoved: () => void;
  /** Called when the local member can never become part of the cluster. */
  readonly onFailure: (error: StartError) => void;
}

export class Network {
  readonly #context: NetworkContext;
  #bridges: readonly Bridge[] = [];
  /** The removed members whose links have not been closed yet. */
  readonly #leaving = new Set<string>();
  /** The other members at the last `follow`. */
  #listedIds: readonly string[] = [];
  #hasCampaigned = false;
  #isComparingOrigins = false;
  #isClosed = false;

  /** Begins to accept and dial peers. */
  constructor(context: NetworkContext) {
    const { local, port, table, onRemoved } = context;
    const { id, handle } = local.member;
    const { clusterId, origin = '' } = table.current;
    this.#context = context;
    handle.port.onPeerRejected = (position, reason) =>
      this.#bridges.find(bridge => bridge.position === position)?.link.reset(reason);
    port.serve({
      id,
      clusterId,
      origin,
      get peerUrls() {
        return (table.current.members.find(member => member.id === id) ?? handle.bootConfig.identity).peerUrls;
      },
      table: () => this.#table(),
      checkGreeting: greeting => this.#checkGreeting(greeting, origin),
      attach: link => this.#attach(link),
      onRemoved,
    });
    this.follow();
  }

  /** Makes the links match the member table. */
  follow(): void {
    if (this.#isClosed) return;
    const { port, table } = this.#context;
    const { others, current } = table;
    for (const id of this.#listedIds.filter(listed => current.removed.includes(listed))) {
      this.#leaving.add(id);
      void sleep(realClock, REMOVED_LINK_MS, { ref: false }).then(() => this.#leaving.delete(id) && this.follow());
    }
    this.#listedIds = others.map(({ id }) => id);
    port.setPeers(others);
  }

  /** Returns whether more is waiting. */
  drain(nowMs: number): boolean {
    let more = false;
    for (const bridge of this.#bridges) more = bridge.drain(nowMs) || more;
    return more;
  }

  /** Closes all connections, so that the peers learn at once that the member is down. They are established again. */
  disconnect(): void {
    this.drain(realClock.nowMs());
    for (const { link } of this.#bridges) link.reset();
  }

  /** Sends the member's last messages, and stops following the table. The owner closes the port. */
  close(): void {
    this.#isClosed = true;
    this.drain(realClock.nowMs());
  }

  #table(): MemberTable {
    const { current } = this.#context.table;
    return { ...current, removed: current.removed.filter(id => !this.#leaving.has(id)) };
  }

  #attach(link: PeerLink): Bridge {
    const bridge: Bridge = new Bridge(link, this.#context.local, {
      connected: () => void this.#campaignOnce(),
      detached: () => {
        this.#bridges = this.#bridges.filter(other => other !== bridge);
      },
    });
    this.#bridges = [...this.#bridges, bridge];
    return bridge;
  }

  #checkGreeting({ origin }: Greeting, ownOrigin: string): string | undefined {
    if (!this.#context.local.member.running) return 'the called member is not running';
    if (origin === ownOrigin) return undefined;
    void this.#compareOrigins(ownOrigin);
    return `the data of the caller and of the called member do not come from the same snapshot; ${SAME_SNAPSHOT}`;
  }

  /** Fails the member if a majority of the listed members agree on another origin. A caller's word is not enough. */
  async #compareOrigins(ownOrigin: string): Promise<void> {
    if (this.#isComparingOrigins) return;
    this.#isComparingOrigins = true;
    const { port, table, local, onFailure } = this.#context;
    const { clusterId, members } = table.current;
    const responses = await Promise.all(table.others.map(({ peerUrls }) => port.queryMembers(peerUrls[0] ?? '')));
    this.#isComparingOrigins = false;
    const origins = responses
      .filter(isTable)
      .flatMap(each => (each.clusterId === clusterId ? (each.origin ?? '') : []));
    const isOfMajority = (origin: string) => 2 * origins.filter(other => other === origin).length > members.length;
    if (!origins.some(origin => origin !== ownOrigin && isOfMajority(origin))) return;
    const cause = `member ${local.member.name} does not come from the same snapshot as the other members' data`;
    onFailure(new StartError('KVORUM_DATA_DIR_MISMATCH', `${cause}; ${SAME_SNAPSHOT}`));
  }

  /**
   * Spares a start the election timeout: campaigns when a majority is first connected, unless there is a leader by
   * then. Pre-vote keeps this from disturbing a leader that has not called yet.
   */
  async #campaignOnce(): Promise<void> {
    const { local, table } = this.#context;
    const { id, handle } = local.member;
    const connected = this.#bridges.filter(({ link }) => link.isConnected);
    if (this.#hasCampaigned || 2 * (connected.length + 1) <= table.current.members.length) return;
    this.#hasCampaigned = true;
    const lower = connected.filter(({ link }) => BigInt(`0x${link.id}`) < BigInt(`0x${id}`)).length;
    await sleep(realClock, CAMPAIGN_DELAY_MS.first + lower * CAMPAIGN_DELAY_MS.perPeer, { ref: false });
    if (handle.cells.get(Cell.leaderPosition) === -1) handle.campaign();
  }
}
