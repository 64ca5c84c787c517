/**
 * A process that stands for one member, while another process runs all members of the cluster. It owns the member's
 * client addresses and data directory, and forwards the connections of clients.
 */
import { connect, type Socket } from 'node:net';
import { type ListenAddress, parseClientUrl, parseMetricsUrl } from '../config/listen-address.js';
import { DataDirectory } from '../data/directory.js';
import { ExtraAddress } from '../endpoint/extra-address.js';
import type { MemberRecord } from '../logger.js';
import { StartError } from '../start-error.js';
import { Channel, type FromHost, type Join, type Sockets, type Started, type ToHost } from './channel.js';
import { reachHost } from './meeting-place.js';

export interface Standing {
  readonly name: string;
  readonly dataDir: string;
  readonly listenClientUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  /** Undefined if the member publishes the addresses where it listens. */
  readonly advertiseClientUrls: readonly string[] | undefined;
  readonly clusterId: string;
  readonly founders: Join['founders'];
  readonly options: Join['options'];
  /** Writes the member's log records. */
  readonly log: (record: MemberRecord) => void;
  /**
   * How to start a host: a program for Node and its arguments, which are followed by the directory of meeting-place.ts.
   */
  readonly host: readonly [program: string, ...args: string[]];
}

export class MemberProcess {
  #begin: (answer: Promise<Started>) => void = () => undefined;
  #end: (how: 'removed' | 'gone') => void = () => undefined;
  /** Resolves when the member is ready. Rejects with StartError. */
  readonly started = new Promise<Started>(resolve => {
    this.#begin = resolve;
  });
  /**
   * Resolves when the member has ended without being stopped: it was removed from the cluster, or its host has ended.
   */
  readonly ended = new Promise<'removed' | 'gone'>(resolve => {
    this.#end = resolve;
  });
  /** The client addresses. */
  readonly urls: string[] = [];
  readonly #directory: DataDirectory;
  readonly #addresses: ExtraAddress[] = [];
  #channel: Channel<FromHost, ToHost> | undefined;
  #isStopping = false;

  private constructor(directory: DataDirectory) {
    this.#directory = directory;
    this.started.catch(() => undefined);
  }

  /** Listens, and has the member started. Throws StartError if an address or the data directory cannot be used. */
  static async open(standing: Standing): Promise<MemberProcess> {
    const member = new MemberProcess(DataDirectory.open(standing.dataDir, { ephemeral: false }));
    try {
      if (member.#describe() === undefined) member.#directory.checkMemberDirectory(standing.name);
      for (const url of standing.listenClientUrls) {
        const address = parseClientUrl(url);
        member.urls.push((await member.#listen(address, address.secure ? 'secure' : 'plain')).advertisedUrl);
      }
      for (const url of standing.listenMetricsUrls) await member.#listen(parseMetricsUrl(url), 'metrics');
    } catch (error) {
      await member.stop();
      throw error;
    }
    member.#begin(member.#join(standing));
    return member;
  }

  /** Stops the member. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const address of this.#addresses) address.close();
    this.#channel?.send('stop');
    await this.#channel?.closed;
    this.#directory.close();
  }

  /** A damaged description counts as none, because the host replaces it with that of the other members. */
  #describe(): Join['known'] {
    try {
      return this.#directory.describe();
    } catch (error) {
      if (error instanceof StartError && error.code === 'KVORUM_DATA_DIR_CORRUPT') return undefined;
      throw error;
    }
  }

  async #listen(address: ListenAddress, kind: keyof Sockets): Promise<ExtraAddress> {
    const own = new ExtraAddress(address);
    await own.open(undefined, socket => this.#passOn(socket, kind).catch(() => socket.destroy()));
    this.#addresses.push(own);
    return own;
  }

  /** Until its member is ready a connection waits, as with an etcd that is starting. */
  async #passOn(client: Socket, kind: keyof Sockets): Promise<void> {
    client.on('error', () => client.destroy());
    const { sockets } = await this.started;
    const member = connect(sockets[kind]);
    member.on('error', () => client.destroy());
    client.on('close', () => member.destroy());
    member.on('close', () => client.destroy());
    client.pipe(member).pipe(client);
  }

  async #join({ name, dataDir, founders, options, host, ...standing }: Standing): Promise<Started> {
    const [program, ...args] = host;
    const known = this.#describe();
    const wish: Join = {
      ...{ pid: process.pid, name, dataDir, founders, options, known },
      clientUrls: standing.advertiseClientUrls ?? this.urls,
      isSecure: this.#addresses.some(({ isSecure }) => isSecure),
    };
    for (;;) {
      const socket = await reachHost(standing.clusterId, program, args);
      const answer = await new Promise<Started | StartError | undefined>(resolve => {
        const channel = new Channel<FromHost, ToHost>(socket, message => {
          if (message === 'removed') this.#end('removed');
          else if (message === 'stopped') channel.close();
          else if ('log' in message) standing.log(message.log);
          else if ('started' in message) resolve(message.started);
          else resolve(new StartError('KVORUM_START_FAILED', message.refused));
        });
        this.#channel = channel;
        void channel.closed.then(() => resolve(undefined));
        channel.send({ join: wish });
      });
      if (answer instanceof StartError) throw answer;
      if (answer !== undefined) {
        void this.#channel?.closed.then(() => this.#isStopping || this.#end('gone'));
        return answer;
      }
      // The host was about to end when it was reached, so the next one is tried. A stopped member needs none.
      if (this.#isStopping) return await new Promise(() => undefined);
    }
  }
}
