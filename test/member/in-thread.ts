/** The rings of a member that runs in the test's thread. The test acts as its host and its peers. */
import { MEMBER_DEFAULTS } from '../../src/host/config/defaults.js';
import { type MemberBoot, StatusCells } from '../../src/transport/control.js';
import { createDoorbell, Doorbell } from '../../src/transport/doorbell.js';
import { createLink, type LinkBuffers } from '../../src/transport/layout.js';
import { MetricCells } from '../../src/transport/metric-cells.js';
import { Receiver } from '../../src/transport/receiver.js';
import { Sender } from '../../src/transport/sender.js';

const identity = (id: bigint) => ({ id, name: `m${id}`, peerUrls: [`http://m${id}`], clientUrls: [] });

/** The member itself, and its peers. */
export const INITIAL_MEMBERS = [identity(1n), identity(2n), identity(3n)] as const;

export interface RingRecord {
  readonly kind: number;
  readonly aux: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

/** The other end of a member's ring. */
export class RingEnd {
  readonly link: LinkBuffers = createLink(8 * 1024 * 1024);
  readonly back: LinkBuffers = createLink(8 * 1024 * 1024);
  readonly bell = createDoorbell();
  readonly sender: Sender;
  readonly #receiver: Receiver;

  constructor(member: Doorbell) {
    this.sender = new Sender({ link: this.link, incarnation: 1, doorbell: member });
    this.#receiver = new Receiver({ link: this.back, incarnation: 1, doorbell: member });
  }

  /** Returns the records of one kind that the member has sent since the last call. */
  received(kind: number): RingRecord[] {
    return this.all().filter(record => record.kind === kind);
  }

  /** Returns all records that the member has sent since the last call. */
  all(): RingRecord[] {
    const records: RingRecord[] = [];
    this.#receiver.drain((kind, aux, id, payload) => {
      records.push({ kind, aux, id, payload: Uint8Array.from(payload) });
    }, 100_000);
    return records;
  }
}

/** Returns the boot config of the first member, and the other ends of its rings. */
export function createBoot(directory: string, isAlone = false, isRemote = false) {
  const bell = createDoorbell();
  const doorbell = new Doorbell(bell);
  const host = new RingEnd(doorbell);
  const peers = [new RingEnd(doorbell), new RingEnd(doorbell)] as const;
  const connections = peers.map((peer, at) => {
    return {
      position: at + 1,
      id: BigInt(at + 2),
      doorbell: peer.bell,
      fromPeer: peer.link,
      toPeer: peer.back,
      isRemote,
    };
  });
  const [self] = INITIAL_MEMBERS;
  const boot: MemberBoot = {
    position: 0,
    session: 1n,
    clusterId: 1n,
    identity: self,
    initialMembers: isAlone ? [self] : INITIAL_MEMBERS,
    directory,
    mayBootstrap: true,
    settings: { ...MEMBER_DEFAULTS, durable: false },
    incarnation: 1,
    requestIdSeed: 1n,
    seed: 1,
    doorbell: bell,
    hostDoorbell: host.bell,
    cells: new StatusCells().buffer,
    metrics: new MetricCells().buffer,
    diskFaults: new SharedArrayBuffer(16),
    fromHost: host.link,
    toHost: host.back,
    peers: isAlone ? [] : connections,
  };
  return { boot, host, peers };
}
