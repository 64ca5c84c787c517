/**
 * Intercepts a LeaseKeepAlive stream. With `when: 'before'` a rule acts on the renewal, so the lease can expire; with
 * `'after'` it acts on the response. The member responds in the order of the requests, and both keep that order.
 */
import { ProtoError } from '../../base/proto.js';
import type { ErrorStatus } from '../../wire/errors.js';
import { decode } from '../../wire/schema.js';
import { injectedStatus } from './failures.js';
import { ALL_LANES } from './ordered-queue.js';
import type { Passage } from './registry.js';
import { createSummary, summarizeRequest, summarizeResponse } from './request.js';
import type { InjectedRule } from './rule.js';
import { InterceptedStream } from './stream.js';

interface Renewal {
  readonly passage: Passage;
  /** The rule that waits for the response. */
  claimed: InjectedRule | undefined;
}

export class InterceptedKeepAlives extends InterceptedStream {
  /** The intercepted renewals whose responses have not reached the client. */
  readonly #unrecorded = new Set<Renewal>();
  /** Those of them that wait for the member's response, in order. */
  readonly #unanswered = new Set<Renewal>();

  /** Returns whether renewals are blocked, or would be from now on. `advance` then lets their leases expire. */
  isStalled(): boolean {
    if (!this.registry.streams.has(this)) return true;
    const next = createSummary('keep-alive', 'LeaseKeepAlive');
    const waiting = [...this.#unrecorded].filter(renewal => !this.#unanswered.has(renewal));
    if (waiting.some(({ passage }) => passage.rule?.options.hold === true && passage.response === undefined))
      return true;
    const blocker = this.registry.rules.find(rule => rule.blocks(next, this.origin.proxy));
    // The rule has its effect without a renewal on which it could fire.
    blocker?.waive();
    return blocker !== undefined;
  }

  protected override onRequest(bytes: Uint8Array): void {
    if (!this.registry.isActive && this.requests.isEmpty) return this.inner.message(bytes);
    if (isRelease(bytes)) return this.#passRelease(new Uint8Array(bytes));
    const passage = this.registry.begin(summarizeRequest('LeaseKeepAlive', bytes), this.origin);
    const rule = this.registry.claim(passage);
    const isBefore = rule?.options.when === 'before';
    const renewal = { passage, claimed: isBefore ? undefined : rule };
    const request = new Uint8Array(bytes);
    const deliver = (): void => {
      if (this.#failIfInjected(passage)) return;
      this.#unanswered.add(renewal);
      this.inner.message(request);
    };
    this.#unrecorded.add(renewal);
    this.requests.push(ALL_LANES, request.length, deliver, isBefore ? this.waitFor(rule, passage) : undefined);
  }

  protected override onResponse(message: Uint8Array, given: boolean): void {
    this.registry.leaseOwners.note(message, this.origin);
    if (this.#unanswered.size === 0 && this.responses.isEmpty) return this.send(message, given);
    const response = new Uint8Array(message);
    const [renewal] = this.#unanswered;
    const summary = summarizeResponse('LeaseKeepAlive', response);
    // Other responses belong to renewals from before the first rule, or report an expiry after `advance`.
    if (renewal === undefined || renewal.passage.request.lease !== summary.lease) {
      return this.responses.push(ALL_LANES, response.length, () => this.send(response, true));
    }
    const { passage, claimed } = renewal;
    this.#unanswered.delete(renewal);
    renewal.claimed = undefined;
    passage.response = summary;
    const deliver = (): void => {
      if (this.#failIfInjected(passage)) return;
      this.#unrecorded.delete(renewal);
      this.registry.record(passage);
      this.send(response, true);
    };
    const wait = claimed?.active === true ? this.waitFor(claimed, passage) : undefined;
    this.responses.push(ALL_LANES, response.length, deliver, wait);
  }

  protected override onEnd(status: ErrorStatus): void {
    for (const { passage, claimed } of this.#unrecorded) {
      claimed?.unclaim();
      this.registry.record(passage, status);
    }
  }

  /** A release is not a renewal, so no rule acts on it. It is repeated after waiting renewals, which would undo it. */
  #passRelease(request: Uint8Array): void {
    const deliver = (): void => this.inner.message(request);
    deliver();
    if (!this.requests.isEmpty) this.requests.push(ALL_LANES, request.length, deliver);
  }

  #failIfInjected({ rule }: Passage): boolean {
    const error = rule?.options.error;
    if (error !== undefined) this.fail(injectedStatus(error, 'LeaseKeepAlive'));
    return error !== undefined;
  }
}

/** Returns whether kvorum's client takes a lease off the stream with this request. */
function isRelease(request: Uint8Array): boolean {
  try {
    const { ID: id, released } = decode('kvorumpb.LeaseKeepAliveRequest', request);
    return id === 0n && released !== 0n;
  } catch (error) {
    if (error instanceof ProtoError) return false;
    throw error;
  }
}
