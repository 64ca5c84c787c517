/** The call that a service gets in place of the client's, so that its responses can be intercepted. */
import type { Clock } from '../../runtime/clock.js';
import type { ErrorStatus } from '../../wire/errors.js';
import type { UndeliveredRevisions } from '../../wire/watch.js';
import { type Call, type Metadata, type Peer, replyInParts } from '../grpc/call.js';
import { DISCONNECTED } from './failures.js';

export type Responder = Pick<Call, 'reply' | 'replyInParts' | 'sendMessage' | 'end' | 'isStalled' | 'listUndelivered'>;

export class InnerCall implements Call {
  readonly #outer: Call;
  readonly #responder: Responder;

  constructor(outer: Call, responder: Responder) {
    this.#outer = outer;
    this.#responder = responder;
  }

  get path(): string {
    return this.#outer.path;
  }

  get metadata(): Metadata {
    return this.#outer.metadata;
  }

  get deadlineMs(): number | undefined {
    return this.#outer.deadlineMs;
  }

  get peer(): Peer {
    return this.#outer.peer;
  }

  get unsentBytes(): number {
    return this.#outer.unsentBytes;
  }

  isStalled(): boolean {
    return this.#responder.isStalled?.() === true;
  }

  listUndelivered(): UndeliveredRevisions | undefined {
    return this.#responder.listUndelivered?.();
  }

  setAtMember(isAtMember: boolean): void {
    this.#outer.setAtMember?.(isAtMember);
  }

  reply(message: Uint8Array): void {
    this.#responder.reply(message);
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    replyInParts(this.#responder, parts);
  }

  sendMessage(message: Uint8Array, given?: boolean, head?: Uint8Array): boolean {
    return this.#responder.sendMessage(message, given, head);
  }

  end(code: number, text: string): void {
    this.#responder.end(code, text);
  }
}

/** Ends the client's call with an injected status. For `DISCONNECTED`, its connection is closed first. */
export function failCall(call: Call, status: ErrorStatus, clock: Clock): void {
  if (status === DISCONNECTED) call.peer.disconnect?.();
  const end = (): void => call.end(status.grpcCode, status.message);
  // In this process the failure must take time too, or a retry loop would never yield to timers, simulated ones included.
  if (call.peer.local === undefined) end();
  else clock.setTimeout(end, 1);
}
