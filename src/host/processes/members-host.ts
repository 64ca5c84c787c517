/**
 * Hosts all members of a cluster whose members are started one by one, each by a separate process, like etcd's.
 *
 *     process of a ──join──> member a runs ──> the process exits: the member is stopped ────────┐
 *     process of b ──join──> member b runs ──> the process is killed: the member is killed ─────┼──> none left: exit
 *     process of c ──join──> member c runs ──> …                                                ┘
 *
 * The cluster starts when a majority has joined. Each process has its member's store in its own data directory,
 * together with the description of the cluster, because any process may have to pass it to the next host.
 *
 * The members' log records are sent to their processes through a file, because this process has no stdout.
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
import type { MemberSupervisor } from '../cluster/supervisor.js';
import type { InitialMember } from '../config/options.js';
import { memberFolderName, peekDescription, writeDescription } from '../data/description.js';
import type { MemberRecord } from '../logger.js';
import { StartError } from '../start-error.js';
import { Channel, type FromHost, type JoinRequest, type Sockets, type ToHost } from './channel.js';
import { hostLogPath, hostSocketPath } from './rendezvous.js';

/** A host without any member exits after this time. */
const IDLE_TIMEOUT_MS = 10_000;
/** The exit of a killed process may be detected only after its successor has joined. */
const PREDECESSOR_TIMEOUT_MS = 2_000;

interface Session {
  readonly join: JoinRequest;
  readonly channel: Channel<ToHost, FromHost>;
  /** Resolves when the member has stopped. */
  readonly stopped: Promise<void>;
  readonly resolveStopped: () => void;
  isLeaving: boolean;
  /** The description that was last written to the process's data directory. */
  written?: object;
}

/** Hosts members until their last process has exited. This process holds the lock of the rendezvous `directory`. */
export async function hostMembers(directory: string): Promise<void> {
  await new MembersHost(directory).run();
}

/**
 * Whether a member's data have the same origin as those of `cluster`: empty, or the same snapshot. The ids do not show
 * this, and Raft would not detect that the members' states differ.
 */
function hasSameOrigin({ known }: JoinRequest, cluster: JoinRequest['known']): boolean {
  if (known === undefined) return true;
  const [own, other] = [known.imported, cluster?.imported];
  return own?.revision === other?.revision && own?.records === other?.records;
}

class MembersHost {
  readonly #directory: string;
  readonly #data: string;
  /** The members whose processes are connected, by name. */
  readonly #sessions = new Map<string, Session>();
  readonly #started = new Set<string>();
  #cluster: Promise<Cluster> | undefined;
  #resolveClusterStarted: (cluster: Promise<Cluster>) => void = () => undefined;
  /** Settles like the start of the cluster, which begins when a majority has joined. */
  readonly #clusterStarted = new Promise<Cluster>(resolve => {
    this.#resolveClusterStarted = resolve;
  });
  /** The last process has disconnected. Processes that join from now on start another host. */
  #isExiting = false;
  #resolveAllLeft: () => void = () => undefined;
  readonly #allLeft = new Promise<void>(resolve => {
    this.#resolveAllLeft = resolve;
  });

  constructor(directory: string) {
    this.#directory = directory;
    this.#data = join(directory, 'data');
    this.#clusterStarted.catch(() => undefined);
  }

  async run(): Promise<void> {
    rmSync(this.#data, { recursive: true, force: true });
    rmSync(hostSocketPath(this.#directory), { force: true });
    const server = createServer(socket => {
      const channel: Channel<ToHost, FromHost> = new Channel(socket, message => {
        if (message === 'stop') void this.#leave(channel, true);
        else void this.#join(channel, message.join);
      });
      void channel.closed.then(() => this.#leave(channel, false));
    });
    server.listen(hostSocketPath(this.#directory));
    await once(server, 'listening');
    const log = watch(hostLogPath(this.#directory), () => this.#forwardLog());
    const idleTimer = realClock.setTimeout(() => this.#sessions.size === 0 && this.#resolveAllLeft(), IDLE_TIMEOUT_MS);
    await this.#allLeft;
    this.#isExiting = true;
    idleTimer.close();
    log.close();
    server.close();
    await (await this.#cluster?.catch(() => undefined))?.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #join(channel: Session['channel'], request: JoinRequest): Promise<void> {
    const { name } = request;
    await Promise.race([this.#sessions.get(name)?.stopped, sleep(realClock, PREDECESSOR_TIMEOUT_MS, { ref: false })]);
    // Without a response the process looks for another host. If it has exited by now, nothing would stop its member.
    if (this.#isExiting || channel.isClosed) return channel.close();
    const other = this.#sessions.get(name);
    if (other !== undefined) {
      channel.send({ rejected: `member ${name} is already running, for process ${other.join.pid}` });
      return;
    }
    let resolveStopped = (): void => undefined;
    const stopped = new Promise<void>(resolve => {
      resolveStopped = resolve;
    });
    const session: Session = { join: request, channel, stopped, resolveStopped, isLeaving: false };
    this.#sessions.set(name, session);
    try {
      const requests = [...this.#sessions.values()].map(each => each.join);
      const origin = request.known ?? requests.find(each => each.known !== undefined)?.known;
      const agreeing = requests.filter(each => hasSameOrigin(each, origin));
      if (this.#cluster === undefined && agreeing.length > request.initialMembers.length / 2) {
        this.#cluster = this.#start(agreeing);
        this.#resolveClusterStarted(this.#cluster);
      }
      const cluster = await this.#clusterStarted;
      if (!hasSameOrigin(request, peekDescription(this.#data))) {
        throw new StartError(
          'KVORUM_DATA_DIR_MISMATCH',
          `${request.dataDir} does not come from the same snapshot as the other members' data; stop all members and ` +
            'restore each from the same snapshot',
        );
      }
      const member = cluster.members.find(each => each.name === name) as MemberSupervisor | undefined;
      if (member === undefined)
        throw new StartError('KVORUM_MEMBER_REMOVED', `member ${name} was removed from the cluster`);
      if (session.isLeaving) return;
      if (!member.running) {
        this.#linkStore(request);
        member.handle.advertise(request.clientUrls);
      }
      member.isAbsent = false;
      await cluster.replaceIfRequested(member);
      if (session.isLeaving) return;
      if (!member.running) await member.start();
      await member.waitUntilReady();
      this.#started.add(name);
      this.#writeDescriptions();
      channel.send({ started: { id: member.id, sockets: this.#socketsOf(request, name) } });
      void member.whenRemoved.then(() => {
        channel.send('removed');
        this.#writeDescriptions();
      });
    } catch (error) {
      channel.send({ rejected: (error as Error).message });
      channel.close();
    }
  }

  async #leave(channel: Session['channel'], isGraceful: boolean): Promise<void> {
    const [name, session] = [...this.#sessions].find(([, each]) => each.channel === channel) ?? [];
    if (name === undefined || session === undefined || session.isLeaving) return;
    session.isLeaving = true;
    const cluster = await this.#cluster?.catch(() => undefined);
    const member = cluster?.members.find(each => each.name === name) as MemberSupervisor | undefined;
    if (member !== undefined) member.isAbsent = true;
    await (isGraceful ? member?.stop() : member?.kill())?.catch(() => undefined);
    if (cluster !== undefined) this.#writeDescriptions();
    this.#forwardLog();
    this.#sessions.delete(name);
    this.#isExiting = this.#sessions.size === 0;
    session.resolveStopped();
    channel.send('stopped');
    if (this.#isExiting) this.#resolveAllLeft();
  }

  /** This thread writes the log, so nothing is written between reading and emptying it. */
  #forwardLog(): void {
    const path = hostLogPath(this.#directory);
    if (!existsSync(path)) return;
    const lines = readFileSync(path, 'utf8')
      .split('\n')
      .filter(line => line.startsWith('{'));
    if (lines.length === 0) return;
    truncateSync(path);
    for (const line of lines) {
      const { ts, ...log } = JSON.parse(line) as MemberRecord;
      for (const [name, { channel }] of this.#sessions) if ((log.member ?? name) === name) channel.send({ log });
    }
  }

  /** Starts the cluster with the members whose processes are connected. */
  async #start(requests: readonly JoinRequest[]): Promise<Cluster> {
    const [{ initialMembers, options }] = requests as [JoinRequest];
    const [known] = requests
      .flatMap(request => request.known ?? [])
      .sort((a, b) => (b.membersIndex ?? 0) - (a.membersIndex ?? 0));
    mkdirSync(this.#data, { recursive: true });
    for (const request of requests) this.#linkStore(request);
    if (known !== undefined) {
      const { standsFor, ...description } = known;
      writeFileSync(join(this.#data, 'cluster.json'), JSON.stringify(description));
    }
    const isSecure = requests.some(request => request.isSecure);
    const { tls, ...others } = options;
    const cluster = await Cluster.start({
      ...others,
      ...(isSecure && tls !== undefined ? { tls } : {}),
      dataDir: this.#data,
      initialMembers: (known?.members ?? initialMembers).map(({ name, peerUrls }): InitialMember => {
        const request = requests.find(each => each.name === name);
        const { plain, secure, metrics } = this.#socketsOf(requests[0] as JoinRequest, name);
        return {
          name,
          peerUrls,
          autoStart: request !== undefined,
          listenClientUrls: [`unix://${plain}`, ...(isSecure ? [`unixs://${secure}`] : [])],
          listenMetricsUrls: [`unix://${metrics}`],
          ...(request && { advertiseClientUrls: request.clientUrls }),
        };
      }),
      // As in etcd, an added member waits for its process.
      startAddedMembers: false,
      logOutputs: [hostLogPath(this.#directory)],
      keepProcessAlive: true,
      tuneV8: true,
    });
    for (const member of cluster.members as MemberSupervisor[]) member.isAbsent = !this.#sessions.has(member.name);
    return cluster;
  }

  /**
   * Returns a member's socket paths. They omit its name, because a unix socket's path is limited to about 100 bytes.
   */
  #socketsOf({ initialMembers }: JoinRequest, name: string): Sockets {
    const names = initialMembers.map(member => member.name).sort();
    const path = join(this.#directory, String(names.indexOf(name)));
    return { plain: `${path}.sock`, secure: `${path}s.sock`, metrics: `${path}m.sock` };
  }

  /** Creates a symbolic link to the member's store at the path where the cluster expects it. */
  #linkStore({ name, dataDir }: JoinRequest): void {
    const folder = memberFolderName(name);
    const link = join(this.#data, folder);
    mkdirSync(join(dataDir, folder), { recursive: true, mode: 0o700 });
    rmSync(link, { force: true });
    symlinkSync(join(dataDir, folder), link);
  }

  /** Writes the description of the cluster to every member's data directory. */
  #writeDescriptions(): void {
    const description = peekDescription(this.#data);
    if (description === undefined) return;
    const isComplete = description.complete || description.members.every(({ name }) => this.#started.has(name));
    for (const session of this.#sessions.values()) {
      const { join: request } = session;
      if (!hasSameOrigin(request, description)) continue;
      // Each directory keeps the fingerprint of its own copy of etcd's database.
      const imported = request.known?.imported ?? description.imported;
      const own = {
        ...description,
        complete: isComplete,
        standsFor: request.name,
        ...(imported && { imported }),
      };
      if (isDeepStrictEqual(own, session.written)) continue;
      try {
        writeDescription(request.dataDir, own, false);
        session.written = own;
      } catch {
        // A test may remove the directories before the processes have exited.
      }
    }
  }
}
