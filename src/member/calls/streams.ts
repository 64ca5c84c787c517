/**
 * Dispatches the streaming calls of a member's clients, authorizes watches, and fails the streams that require a leader
 * when there is none.
 *
 *     Watch           ─> WatchHub          half-close is ignored: the client may still be receiving
 *     LeaseKeepAlive  ─> LeaseCalls        half-close ends the stream once all responses are sent
 *     Snapshot        ─> SnapshotStreams   sends the state to the host's encoder; the request is empty
 *
 * A stream opened with the metadata `hasleader` ends with "no leader" when three checks in a row find none. The checks
 * are an election timeout apart (etcd: monitorLeader, W14).
 */
import { compareBytes, EMPTY_BYTES } from '../../base/bytes.js';
import type { Principal } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { CallHandler, OpenCall, OpenCalls } from '../pending/open-calls.js';
import type { WatchHub } from '../watch/watch-hub.js';
import type { LeaseCalls } from './lease.js';
import { formatGrpcStatus, type Principals } from './principals.js';
import { SnapshotStreams } from './snapshot.js';

/** Number of consecutive checks without a leader after which the streams that require one fail. */
const LEADERLESS_CHECKS_MAX = 3;

interface StreamsContext {
  readonly host: HostLink;
  readonly openCalls: OpenCalls;
  readonly open: OpenMember;
  readonly principals: Principals;
  readonly watches: WatchHub;
  readonly leases: LeaseCalls;
}

/** Connects the client of a Watch stream with the watch engine. */
class WatchStream implements CallHandler {
  readonly #watches: WatchHub;
  readonly #streamId: number;
  readonly principal: Principal | undefined;
  /** The user's name when the client last created a watcher; undefined before that and while auth is off. */
  userName: string | undefined;
  /** That user's password hash at the time. */
  passwordHash: Uint8Array = EMPTY_BYTES;

  constructor(watches: WatchHub, call: OpenCall) {
    this.#watches = watches;
    this.#streamId = call.id;
    this.principal = call.principal;
    watches.open(call.id);
  }

  message(payload: Uint8Array, nowMs: number): void {
    this.#watches.request(this.#streamId, Buffer.from(payload), nowMs);
  }

  credit(bytes: number): void {
    this.#watches.credit(this.#streamId, bytes);
  }

  ended(): void {
    this.#watches.close(this.#streamId);
  }
}

export class Streams {
  readonly #context: StreamsContext;
  readonly #snapshots: SnapshotStreams;
  readonly #checkEveryMs: number;
  #checkedMs = 0;
  #leaderlessChecks = 0;

  constructor(context: StreamsContext) {
    this.#context = context;
    this.#snapshots = new SnapshotStreams(context.host, context.open);
    this.#checkEveryMs = context.open.boot.settings.electionTimeoutMs;
  }

  /** Sends a bounded part of the snapshots in progress. Returns whether more can be sent immediately. */
  pump(): boolean {
    return this.#snapshots.pump();
  }

  /** Fails the snapshot streams. Must be called before the store is closed or replaced. */
  abortSnapshots(): void {
    this.#snapshots.abortAll();
  }

  open(method: number, call: OpenCall, requiresLeader: boolean): void {
    const { principals, leases, watches, openCalls } = this.#context;
    const authError = principals.checkCall(method, EMPTY_BYTES, call.principal);
    call.requiresLeader = requiresLeader;
    if (!call.closed && method !== Method.Snapshot) openCalls.markLongLived(call);
    if (authError !== undefined) call.end(authError);
    else if (method === Method.Watch) call.handler = new WatchStream(watches, call);
    else if (method === Method.LeaseKeepAlive) leases.open(call);
    else if (method === Method.Snapshot) this.#snapshots.open(call);
    else call.end(EtcdErrorCode.UnknownMethod);
  }

  /** Called each tick. Ends the streams that require a leader when there has been none for too long. */
  checkLeader(nowMs: number, hasLeader: boolean): void {
    if (hasLeader) this.#leaderlessChecks = 0;
    if (nowMs - this.#checkedMs < this.#checkEveryMs) return;
    this.#checkedMs = nowMs;
    if (hasLeader) return;
    this.#leaderlessChecks += 1;
    if (this.#leaderlessChecks < LEADERLESS_CHECKS_MAX) return;
    this.#leaderlessChecks = 0;
    this.#context.openCalls.endAll(EtcdErrorCode.NoLeader, ({ requiresLeader }) => requiresLeader);
  }

  /** Checks whether a stream's client may watch a range. Returns the cancel_reason, or undefined if it is allowed. */
  checkWatch(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined {
    const { principals } = this.#context;
    if (!principals.enabled) return undefined;
    const stream = this.#watchStream(streamId);
    const error = principals.authorize(stream?.principal, (auth, _permissions, identity) => {
      if (stream !== undefined && identity.username !== '') {
        stream.userName = identity.username;
        stream.passwordHash = auth.user(identity.username)?.password ?? EMPTY_BYTES;
      }
      return auth.checkRead(identity, key, rangeEnd);
    });
    return error === undefined ? undefined : formatGrpcStatus(error);
  }

  /**
   * Checks an existing watcher again after users or roles have changed. The stream keeps the user who opened it, even
   * if the token has expired since. A client that connected while auth was off is identified now.
   */
  recheckWatch(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined {
    const stream = this.#watchStream(streamId);
    if (stream?.userName === undefined) return this.checkWatch(streamId, key, rangeEnd);
    const { auth } = this.#context.open.state.applier;
    // A new password, or the deletion of the user, revokes a simple token together with its watches.
    const passwordHash = auth.user(stream.userName)?.password ?? EMPTY_BYTES;
    const isRevoked = stream.principal?.kind === 'token' && compareBytes(passwordHash, stream.passwordHash) !== 0;
    const error = isRevoked ? EtcdErrorCode.InvalidAuthToken : auth.checkUserRead(stream.userName, key, rangeEnd);
    return error === undefined ? undefined : formatGrpcStatus(error);
  }

  #watchStream(streamId: number): WatchStream | undefined {
    const handler = this.#context.openCalls.get(streamId)?.handler;
    return handler instanceof WatchStream ? handler : undefined;
  }
}
