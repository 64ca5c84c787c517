/**
 * Hosts all members of a cluster whose members are started one by one, each by a process of its own, like etcd's.
 *
 *     process of a ──join──> member a runs ──> the process exits: the member is stopped ────────┐
 *     process of b ──join──> member b runs ──> the process is killed: the member is killed ─────┼──> none left: exit
 *     process of c ──join──> member c runs ──> …                                                ┘
 *
 * The cluster starts when a majority has joined. Each process has its member's store in its own data directory,
 * together with the description of the cluster, because any of them may tell it to the next host.
 *
 * The members' log records are sent to their processes through a file, because this process has no output of its own.
 *
 * Invariant: a member only runs while its process is connected.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, truncateSync, watch, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cluster } from '../cluster/cluster.js';
import type { Supervised } from '../cluster/supervised.js';
import type { Founder } from '../config/options.js';
import { peekDescription, memberFolderName, writeDescription } from '../data/description.js';
import type { MemberRecord } from '../logger.js';
import { StartError } from '../start-error.js';
import { Channel, type FromHost, type Join, type Sockets, type ToHost } from './channel.js';
import { hostLog, hostSocket } from './meeting-place.js';

/** A host without any member ends after this time. */
const patienceMs = 10_000;
/** The end of a killed process may be noticed only after its successor has joined. */
const formerMs = 2_000;

interface Seat {
  readonly join: Join;
  readonly channel: Channel<ToHost, FromHost>;
  /** Resolves when the member has ended. */
  readonly over: Promise<void>;
  readonly end: () => void;
  isLeaving: boolean;
  /** The description that was last written to the process's data directory. */
  written?: object;
}

/**
 * Hosts members until the last of their processes has ended. `place` is the directory of meeting-place.ts, whose lock
 * this process has.
 */
export async function hostMembers(place: string): Promise<void> {
  await new MembersHost(place).run();
}

/**
 * Whether a member's data began like those of `cluster`: empty, or from the same snapshot. The ids do not show this, and
 * Raft would not notice that the members' states differ.
 */
function hasOrigin({ known }: Join, cluster: Join['known']): boolean {
  if (known === undefined) return true;
  const [own, other] = [known.imported, cluster?.imported];
  return own?.revision === other?.revision && own?.records === other?.records;
}

class MembersHost {
  readonly #place: string;
  readonly #data: string;
  /** The members whose processes are connected, by name. */
  readonly #seats = new Map<string, Seat>();
  readonly #started = new Set<string>();
  #cluster: Promise<Cluster> | undefined;
  #begin: (cluster: Promise<Cluster>) => void = () => undefined;
  /** Settles like the start of the cluster, which begins when a majority has joined. */
  readonly #begun = new Promise<Cluster>(resolve => {
    this.#begin = resolve;
  });
  /** The last process has disconnected. Processes that join from now on start another host. */
  #isOver = false;
  #empty: () => void = () => undefined;
  readonly #left = new Promise<void>(resolve => {
    this.#empty = resolve;
  });

  constructor(place: string) {
    this.#place = place;
    this.#data = join(place, 'data');
    this.#begun.catch(() => undefined);
  }

  async run(): Promise<void> {
    rmSync(this.#data, { recursive: true, force: true });
    rmSync(hostSocket(this.#place), { force: true });
    const server = createServer(socket => {
      const channel: Channel<ToHost, FromHost> = new Channel(socket, message => {
        if (message === 'stop') void this.#leave(channel, true);
        else void this.#join(channel, message.join);
      });
      void channel.closed.then(() => this.#leave(channel, false));
    });
    server.listen(hostSocket(this.#place));
    await once(server, 'listening');
    const log = watch(hostLog(this.#place), () => this.#passOnLog());
    const alone = realClock.setTimeout(() => this.#seats.size === 0 && this.#empty(), patienceMs);
    await this.#left;
    this.#isOver = true;
    alone.close();
    log.close();
    server.close();
    await (await this.#cluster?.catch(() => undefined))?.close();
    rmSync(this.#place, { recursive: true, force: true });
  }

  async #join(channel: Seat['channel'], wish: Join): Promise<void> {
    const { name } = wish;
    await Promise.race([this.#seats.get(name)?.over, sleep(realClock, formerMs, { ref: false })]);
    // Without an answer the process looks for another host. If it has ended by now, nothing would end its member.
    if (this.#isOver || channel.isClosed) return channel.close();
    const other = this.#seats.get(name);
    if (other !== undefined) {
      channel.send({ refused: `member ${name} is running already, for process ${other.join.pid}` });
      return;
    }
    let end = (): void => undefined;
    const over = new Promise<void>(resolve => {
      end = resolve;
    });
    const seat: Seat = { join: wish, channel, over, end, isLeaving: false };
    this.#seats.set(name, seat);
    try {
      const wishes = [...this.#seats.values()].map(each => each.join);
      const origin = wish.known ?? wishes.find(each => each.known !== undefined)?.known;
      const agreeing = wishes.filter(each => hasOrigin(each, origin));
      if (this.#cluster === undefined && agreeing.length > wish.founders.length / 2) {
        this.#cluster = this.#start(agreeing);
        this.#begin(this.#cluster);
      }
      const cluster = await this.#begun;
      if (!hasOrigin(wish, peekDescription(this.#data))) {
        throw new StartError(
          'KVORUM_DATA_DIR_MISMATCH',
          `${wish.dataDir} does not come from the same snapshot as the other members' data; stop all members and ` +
            'restore each from the same snapshot',
        );
      }
      const member = cluster.members.find(each => each.name === name) as Supervised | undefined;
      if (member === undefined)
        throw new StartError('KVORUM_MEMBER_REMOVED', `member ${name} was removed from the cluster`);
      if (seat.isLeaving) return;
      if (!member.running) {
        this.#link(wish);
        member.handle.advertise(wish.clientUrls);
      }
      member.isAbsent = false;
      await cluster.replaceIfRequested(member);
      if (seat.isLeaving) return;
      if (!member.running) await member.start();
      await member.waitUntilReady();
      this.#started.add(name);
      this.#describe();
      channel.send({ started: { id: member.id, sockets: this.#socketsOf(wish, name) } });
      void member.retired.then(() => {
        channel.send('removed');
        this.#describe();
      });
    } catch (error) {
      channel.send({ refused: (error as Error).message });
      channel.close();
    }
  }

  async #leave(channel: Seat['channel'], inOrder: boolean): Promise<void> {
    const [name, seat] = [...this.#seats].find(([, each]) => each.channel === channel) ?? [];
    if (name === undefined || seat === undefined || seat.isLeaving) return;
    seat.isLeaving = true;
    const cluster = await this.#cluster?.catch(() => undefined);
    const member = cluster?.members.find(each => each.name === name) as Supervised | undefined;
    if (member !== undefined) member.isAbsent = true;
    await (inOrder ? member?.stop() : member?.kill())?.catch(() => undefined);
    if (cluster !== undefined) this.#describe();
    this.#passOnLog();
    this.#seats.delete(name);
    this.#isOver = this.#seats.size === 0;
    seat.end();
    channel.send('stopped');
    if (this.#isOver) this.#empty();
  }

  /** This thread writes the log, so nothing is written between reading and emptying it. */
  #passOnLog(): void {
    const path = hostLog(this.#place);
    if (!existsSync(path)) return;
    const lines = readFileSync(path, 'utf8')
      .split('\n')
      .filter(line => line.startsWith('{'));
    if (lines.length === 0) return;
    truncateSync(path);
    for (const line of lines) {
      const { ts, ...log } = JSON.parse(line) as MemberRecord;
      for (const [name, { channel }] of this.#seats) if ((log.member ?? name) === name) channel.send({ log });
    }
  }

  /** Starts the cluster with the members whose processes are connected. */
  async #start(wishes: readonly Join[]): Promise<Cluster> {
    const [{ founders, options }] = wishes as [Join];
    const [known] = wishes
      .flatMap(wish => wish.known ?? [])
      .sort((a, b) => (b.membersIndex ?? 0) - (a.membersIndex ?? 0));
    mkdirSync(this.#data, { recursive: true });
    for (const wish of wishes) this.#link(wish);
    if (known !== undefined) {
      const { standsFor, ...description } = known;
      writeFileSync(join(this.#data, 'cluster.json'), JSON.stringify(description));
    }
    const isSecure = wishes.some(wish => wish.isSecure);
    const { tls, ...others } = options;
    const cluster = await Cluster.start({
      ...others,
      ...(isSecure && tls !== undefined ? { tls } : {}),
      dataDir: this.#data,
      founders: (known?.members ?? founders).map(({ name, peerUrls }): Founder => {
        const wish = wishes.find(each => each.name === name);
        const { plain, secure, metrics } = this.#socketsOf(wishes[0] as Join, name);
        return {
          ...{ name, peerUrls, startsLater: wish === undefined },
          listenClientUrls: [`unix://${plain}`, ...(isSecure ? [`unixs://${secure}`] : [])],
          listenMetricsUrls: [`unix://${metrics}`],
          ...(wish && { advertiseClientUrls: wish.clientUrls }),
        };
      }),
      // As in etcd, an added member waits for its process.
      startAddedMembers: false,
      logOutputs: [hostLog(this.#place)],
      keepProcessAlive: true,
    });
    for (const member of cluster.members as Supervised[]) member.isAbsent = !this.#seats.has(member.name);
    return cluster;
  }

  /**
   * The names are short whatever the member's name is, because the path of a unix socket is limited to about a hundred
   * bytes.
   */
  #socketsOf({ founders }: Join, name: string): Sockets {
    const names = founders.map(founder => founder.name).sort();
    const path = join(this.#place, String(names.indexOf(name)));
    return { plain: `${path}.sock`, secure: `${path}s.sock`, metrics: `${path}m.sock` };
  }

  /** The member's store, where the cluster looks for it. */
  #link({ name, dataDir }: Join): void {
    const folder = memberFolderName(name);
    const link = join(this.#data, folder);
    mkdirSync(join(dataDir, folder), { recursive: true, mode: 0o700 });
    rmSync(link, { force: true });
    symlinkSync(join(dataDir, folder), link);
  }

  /** Writes the description of the cluster to every member's data directory. */
  #describe(): void {
    const description = peekDescription(this.#data);
    if (description === undefined) return;
    const isComplete = description.complete || description.members.every(({ name }) => this.#started.has(name));
    for (const seat of this.#seats.values()) {
      const { join: wish } = seat;
      if (!hasOrigin(wish, description)) continue;
      // Each directory keeps the fingerprint of its own copy of etcd's database.
      const imported = wish.known?.imported ?? description.imported;
      const own = {
        ...description,
        complete: isComplete,
        standsFor: wish.name,
        ...(imported && { imported }),
      };
      if (isDeepStrictEqual(own, seat.written)) continue;
      try {
        writeDescription(wish.dataDir, own, false);
        seat.written = own;
      } catch {
        // A test may remove the directories before the processes have ended.
      }
    }
  }
}
