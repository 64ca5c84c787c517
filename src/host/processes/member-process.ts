/**
 * A process that represents one member, while another process runs all members of the cluster. It owns the member's
 * client addresses and data directory, and forwards client connections.
 */
import { connect, type Socket } from 'node:net';
import { type ListenAddress, parseClientUrl, parseMetricsUrl } from '../config/listen-address.js';
import { DataDirectory } from '../data/directory.js';
import { ExtraAddress } from '../endpoint/extra-address.js';
import type { MemberRecord } from '../logger.js';
import { StartError } from '../start-error.js';
import { Channel, type FromHost, type JoinRequest, type Sockets, type Started, type ToHost } from './channel.js';
import { connectToHost } from './rendezvous.js';

export interface MemberProcessOptions {
  readonly name: string;
  readonly dataDir: string;
  readonly listenClientUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  /** Undefined if the member publishes the addresses where it listens. */
  readonly advertiseClientUrls: readonly string[] | undefined;
  readonly clusterId: string;
  readonly initialMembers: JoinRequest['initialMembers'];
  readonly options: JoinRequest['options'];
  /** Writes the member's log records. */
  readonly log: (record: MemberRecord) => void;
  /**
   * The command that starts a host: a Node program and its arguments, to which the rendezvous directory is appended.
   */
  readonly host: readonly [program: string, ...args: string[]];
}

export class MemberProcess {
  #resolveStarted: (response: Promise<Started>) => void = () => undefined;
  #resolveEnded: (reason: 'removed' | 'gone') => void = () => undefined;
  /** Resolves when the member is ready. Rejects with StartError. */
  readonly started = new Promise<Started>(resolve => {
    this.#resolveStarted = resolve;
  });
  /** Resolves when the member has stopped without a call of `stop`: it was removed, or its host has exited. */
  readonly ended = new Promise<'removed' | 'gone'>(resolve => {
    this.#resolveEnded = resolve;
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

  /** Listens, and requests the member's start. Throws StartError if an address or the data directory cannot be used. */
  static async open(config: MemberProcessOptions): Promise<MemberProcess> {
    const member = new MemberProcess(DataDirectory.open(config.dataDir, { ephemeral: false }));
    try {
      if (member.#describe() === undefined) member.#directory.checkMemberDirectory(config.name);
      for (const url of config.listenClientUrls) {
        const address = parseClientUrl(url);
        member.urls.push((await member.#listen(address, address.secure ? 'secure' : 'plain')).advertisedUrl);
      }
      for (const url of config.listenMetricsUrls) await member.#listen(parseMetricsUrl(url), 'metrics');
    } catch (error) {
      await member.stop();
      throw error;
    }
    member.#resolveStarted(member.#join(config));
    return member;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const address of this.#addresses) address.close();
    this.#channel?.send('stop');
    await this.#channel?.closed;
    this.#directory.close();
  }

  /** A damaged description counts as none, because the host replaces it with that of the other members. */
  #describe(): JoinRequest['known'] {
    try {
      return this.#directory.describe();
    } catch (error) {
      if (error instanceof StartError && error.code === 'KVORUM_DATA_DIR_CORRUPT') return undefined;
      throw error;
    }
  }

  async #listen(address: ListenAddress, kind: keyof Sockets): Promise<ExtraAddress> {
    const listener = new ExtraAddress(address);
    await listener.open(undefined, socket => this.#forward(socket, kind).catch(() => socket.destroy()));
    this.#addresses.push(listener);
    return listener;
  }

  /** Forwards a connection. It waits until the member is ready, as with an etcd that is starting. */
  async #forward(client: Socket, kind: keyof Sockets): Promise<void> {
    client.on('error', () => client.destroy());
    const { sockets } = await this.started;
    const member = connect(sockets[kind]);
    member.on('error', () => client.destroy());
    client.on('close', () => member.destroy());
    member.on('close', () => client.destroy());
    client.pipe(member).pipe(client);
  }

  async #join({ name, dataDir, initialMembers, options, host, ...config }: MemberProcessOptions): Promise<Started> {
    const [program, ...args] = host;
    const known = this.#describe();
    const request: JoinRequest = {
      pid: process.pid,
      name,
      dataDir,
      initialMembers,
      options,
      known,
      clientUrls: config.advertiseClientUrls ?? this.urls,
      isSecure: this.#addresses.some(({ isSecure }) => isSecure),
    };
    for (;;) {
      const socket = await connectToHost(config.clusterId, program, args);
      const response = await new Promise<Started | StartError | undefined>(resolve => {
        const channel = new Channel<FromHost, ToHost>(socket, message => {
          if (message === 'removed') this.#resolveEnded('removed');
          else if (message === 'stopped') channel.close();
          else if ('log' in message) config.log(message.log);
          else if ('started' in message) resolve(message.started);
          else resolve(new StartError('KVORUM_START_FAILED', message.rejected));
        });
        this.#channel = channel;
        void channel.closed.then(() => resolve(undefined));
        channel.send({ join: request });
      });
      if (response instanceof StartError) throw response;
      if (response !== undefined) {
        void this.#channel?.closed.then(() => this.#isStopping || this.#resolveEnded('gone'));
        return response;
      }
      // The host was about to exit when it was reached, so try the next one. A stopped member needs no host.
      if (this.#isStopping) return await new Promise(() => undefined);
    }
  }
}
