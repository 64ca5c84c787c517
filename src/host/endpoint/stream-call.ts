/**
 * A streaming call that relays messages between the client and the member's stream.
 *
 *     client --message*--> member          member --message*--> client
 *                                          credit <-- what the client's connection has taken
 */
import { CreditReturn } from '../../transport/stream-credit.js';
import { type EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { UndeliveredRevisions } from '../../wire/watch.js';
import {
  type Call,
  type CallListener,
  failCall,
  isThirdParty,
  type Peer,
  readClientName,
  requiresLeader,
} from '../grpc/call.js';
import type { MemberPort, StreamWaiter } from '../member/port.js';

export class StreamCall implements CallListener, StreamWaiter {
  readonly isThirdPartyKeepAlive: boolean;
  readonly #call: Call;
  readonly #port: MemberPort;
  readonly #credit = new CreditReturn();
  readonly #streamId: number;
  #ended = false;

  constructor(call: Call, method: Method, port: MemberPort, principal: Uint8Array | undefined) {
    this.isThirdPartyKeepAlive = method === Method.LeaseKeepAlive && isThirdParty(call);
    this.#call = call;
    this.#port = port;
    this.#streamId = port.openStream(method, requiresLeader(call), this, principal, call.peer.local?.isInternal);
  }

  get peer(): Peer {
    return this.#call.peer;
  }

  get clientName(): string | undefined {
    return readClientName(this.#call);
  }

  isStalled(): boolean {
    return this.#call.isStalled?.() === true;
  }

  listUndelivered(): UndeliveredRevisions | undefined {
    return this.#call.listUndelivered?.();
  }

  // Client side (CallListener).

  message(message: Uint8Array): void {
    this.#port.send(this.#streamId, message);
  }

  halfClose(): void {
    this.#port.halfClose(this.#streamId);
  }

  cancel(): void {
    this.#ended = true;
    this.#port.cancel(this.#streamId);
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.#call.end(GrpcCode.Canceled, '');
  }

  drain(): void {
    this.#returnCredit(this.#credit.drained());
  }

  // Member side (StreamWaiter).

  received(message: Uint8Array, given: boolean, head: Uint8Array | undefined): void {
    if (this.#ended) return;
    const taken = this.#call.sendMessage(message, given, head);
    this.#returnCredit(this.#credit.sent(message.length + (head?.length ?? 0), taken));
  }

  ended(code: EtcdErrorCode | 0, detail: string): void {
    if (this.#ended) return;
    this.#ended = true;
    if (code === 0) {
      this.#call.end(GrpcCode.Ok, '');
      return;
    }
    failCall(this.#call, code, detail);
  }

  #returnCredit(bytes: number): void {
    if (bytes > 0) this.#port.credit(this.#streamId, bytes);
  }
}
