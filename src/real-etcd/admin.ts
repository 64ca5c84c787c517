/**
 * The channels of `cluster.client()` on a real etcd. They share one connection to each member, and call the leader.
 *
 * With auth enabled, kvorum's in-process clients have all permissions. etcd has no such caller, and a user of kvorum's
 * own would show in the tests' lists. The channels therefore remember the passwords that pass through them, and log in
 * as root.
 */
import { type Channel, type ClientStream, EtcdError, type StreamListener } from '../client/channel.js';
import { ClosedError } from '../client/client.js';
import { errorFromCode, hasEtcdMessage } from '../client/errors.js';
import { nodeNetwork } from '../client/grpc/network.js';
import { RemoteChannel } from '../client/remote/channel.js';
import { isTokenRejection, TransportError } from '../client/retry/failure.js';
import { CLOSE_GRACE_MS } from '../host/cluster/supervisor.js';
import { proxiedChannel } from '../host/proxy/channel.js';
import { ProxyLink } from '../host/proxy/link.js';
import { defer, sleep } from '../runtime/clock.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { realClock } from '../runtime/real-clock.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { decode } from '../wire/schema.js';
import type { EtcdMember } from './member.js';
import type { EtcdTopology } from './topology.js';

/** Returns the error for a feature that etcd lacks. */
type Reject = (feature: string, remedy: string) => Error;

const ROOT = 'root';
const ENDED_STREAM: ClientStream = { send() {}, halfClose() {}, cancel() {}, pause() {}, resume() {} };

export class AdminChannels {
  /** By user. The value is undefined for a user without a password. */
  readonly passwords = new Map<string, string | undefined>();
  readonly #topology: EtcdTopology;
  /** Has no faults. It gives each client calls and streams that end when that client is closed. */
  readonly #link = new ProxyLink('', realClock);
  /** The connections to each member. The first is for new calls; the others have an outdated login. */
  readonly #connections = new Map<EtcdMember, RemoteChannel[]>();
  readonly #outdated = new WeakSet<RemoteChannel>();
  /** The unary calls that were sent, and have no response yet. */
  readonly #calls = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(topology: EtcdTopology) {
    this.#topology = topology;
  }

  /** Opens a channel to the leader, or to `pinned`. */
  open(pinned: EtcdMember | undefined, reject: Reject): Channel {
    let isClosed = false;
    const connect = (): RemoteChannel | EtcdError =>
      isClosed || this.#isClosed ? new ClosedError() : this.#connect(pinned ?? this.#topology.preferredMember());
    const explain = (error: unknown, method: Method): unknown => {
      if (error instanceof ClosedError && !this.#isClosed) return errorFromCode(EtcdErrorCode.Stopped);
      const isLoginFailure = method !== Method.Authenticate && hasEtcdMessage(error, EtcdErrorCode.AuthFailed);
      if (!isLoginFailure && (!isTokenRejection(error) || this.#canLogIn)) return error;
      const remedy = "set the password of root with the fixture's client, which then logs in with it";
      return reject('a client with all permissions but without the password of root', remedy);
    };
    const channel: Channel = {
      isRemote: true,
      // As on kvorum, only a caller that waits keeps the process alive.
      hasBackgroundStreams: true,
      awaited: keepAliveUntil,
      unary: async (method, request, options) => {
        const election = pinned === undefined ? this.#topology.findElection() : undefined;
        if (election !== undefined) await election;
        const connection = connect();
        if (connection instanceof EtcdError) return await rejectLater(connection);
        const call = connection.unary(method, request, options);
        this.#calls.add(call);
        const response = await call
          .finally(() => this.#calls.delete(call))
          .catch(error => Promise.reject(explain(error, method)));
        this.#recordAuthChange(method, request);
        return response;
      },
      stream: (method, { message, end }: StreamListener, options) => {
        const connection = connect();
        if (!(connection instanceof EtcdError)) {
          const listener: StreamListener = {
            message,
            end: error => end(error && (explain(error, method) as EtcdError)),
          };
          const stream = connection.stream(method, listener, options);
          stream.setRef?.(false);
          return stream;
        }
        defer(() => end(connection));
        return ENDED_STREAM;
      },
      isLoginRefusal: error => {
        if (!isTokenRejection(error) || !this.#canLogIn) return false;
        this.#renewLogins();
        return true;
      },
      close: () => {
        isClosed = true;
      },
    };
    return proxiedChannel(channel, this.#link);
  }

  /** Resolves when the calls in flight have ended, or after a grace period. */
  async drain(): Promise<void> {
    await Promise.race([Promise.allSettled(this.#calls), sleep(realClock, CLOSE_GRACE_MS, { ref: false })]);
  }

  /** Fails the calls to a member that is down, so that reads and streams continue at another one. */
  disconnect(member: EtcdMember): void {
    const connections = this.#connections.get(member) ?? [];
    this.#connections.delete(member);
    for (const connection of connections) connection.close();
  }

  /** Closes the connections with an outdated login. Their streams continue on new ones. */
  closeOutdated(): void {
    for (const [member, connections] of this.#connections) {
      this.#connections.set(
        member,
        connections.filter(connection => !this.#outdated.has(connection)),
      );
      for (const connection of connections) if (this.#outdated.has(connection)) connection.close();
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const member of [...this.#connections.keys()]) this.disconnect(member);
  }

  get #canLogIn(): boolean {
    return this.passwords.get(ROOT) !== undefined;
  }

  #connect(member: EtcdMember): RemoteChannel | EtcdError {
    if (!member.running) {
      return new TransportError(`member ${member.name} is not running`, { reason: 'unavailable', outcome: 'not-sent' });
    }
    const connections = this.#connections.get(member) ?? [];
    if (connections[0] !== undefined && !this.#outdated.has(connections[0])) return connections[0];
    const password = this.passwords.get(ROOT);
    const login = password === undefined ? {} : { username: ROOT, password };
    // The channel around this one publishes the calls.
    const network = { ...nodeNetwork, isInternal: true };
    const connection = new RemoteChannel({ endpoints: member.process.internalUrl, ...login }, network);
    this.#connections.set(member, [connection, ...connections]);
    return connection;
  }

  #renewLogins(): void {
    for (const connection of [...this.#connections.values()].flat()) this.#outdated.add(connection);
  }

  #recordAuthChange(method: Method, request: Uint8Array): void {
    let name: string | undefined;
    if (method === Method.UserAdd) {
      const user = decode('etcdserverpb.AuthUserAddRequest', request);
      name = user.name;
      this.passwords.set(name, user.options?.no_password ? undefined : user.password);
    } else if (method === Method.UserChangePassword) {
      const user = decode('etcdserverpb.AuthUserChangePasswordRequest', request);
      name = user.name;
      this.passwords.set(name, user.password);
    } else if (method === Method.UserDelete) {
      name = decode('etcdserverpb.AuthUserDeleteRequest', request).name;
      this.passwords.delete(name);
    }
    if (name === ROOT || method === Method.AuthEnable) this.#renewLogins();
  }
}

/** A loop that repeats a failed call must not starve the event loop. */
function rejectLater(error: EtcdError): Promise<never> {
  return new Promise((_resolve, reject) => realClock.setImmediate(() => reject(error)));
}
