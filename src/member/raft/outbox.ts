/**
 * Outgoing messages, in two queues that enforce the durability rule:
 *
 *     sendNow           independent of this member's disk: a leader's appends and heartbeats, forwarded requests
 *     sendAfterPersist  depends on the term, vote or log, and is sent only once those are on disk (I9, I10)
 *
 * Consecutive append acknowledgments to one leader are merged, because the last one implies the earlier ones.
 */
import { assert } from '../../base/assert.js';
import { NO_ENTRIES } from './raft-log.js';
import { type MemberId, type Message, MessageType, NO_MEMBER } from './types.js';

/** A mutable message under construction. All are created by draftMessage(), so that they share one object shape. */
export type Draft = { -readonly [Field in keyof Message]: Message[Field] };

export function draftMessage(type: MessageType, from: MemberId, to: MemberId, term: number): Draft {
  return {
    type,
    to,
    from,
    term,
    logTerm: 0,
    index: 0,
    entries: NO_ENTRIES,
    commit: 0,
    commitTerm: 0,
    reject: false,
    rejectHint: 0,
    context: 0,
    campaignTransfer: false,
    uncertain: false,
    snapshot: undefined,
  };
}

export class Outbox {
  #now: Message[] = [];
  #afterPersist: Message[] = [];

  get isEmpty(): boolean {
    return this.#now.length === 0 && this.#afterPersist.length === 0;
  }

  put(message: Message): void {
    assert(message.to !== NO_MEMBER && message.to !== message.from, 'I20: a message must go to another member', {
      type: message.type,
      to: message.to,
    });
    const termless = message.type === MessageType.Prop || message.type === MessageType.ReadIndex;
    assert(termless === (message.term === 0), 'I20: only forwarded requests have no term', {
      type: message.type,
      term: message.term,
    });
    if (!requiresPersistence(message.type)) this.#now.push(message);
    else if (!this.#mergeAcceptance(message)) this.#afterPersist.push(message);
  }

  takeNow(): readonly Message[] {
    if (this.#now.length === 0) return NO_MESSAGES;
    const messages = this.#now;
    this.#now = [];
    return messages;
  }

  takeAfterPersist(): readonly Message[] {
    if (this.#afterPersist.length === 0) return NO_MESSAGES;
    const messages = this.#afterPersist;
    this.#afterPersist = [];
    return messages;
  }

  /**
   * Drops MsgAppResps on a term change: entries from an older leader may be overwritten before they reach disk (I10).
   */
  dropAppendResponses(): void {
    if (this.#afterPersist.length === 0) return;
    this.#afterPersist = this.#afterPersist.filter(message => message.type !== MessageType.AppResp);
  }

  #mergeAcceptance(message: Message): boolean {
    const last = this.#afterPersist[this.#afterPersist.length - 1];
    if (last === undefined || !isAcceptance(message) || !isAcceptance(last)) return false;
    if (last.to !== message.to || last.term !== message.term || last.index > message.index) return false;
    this.#afterPersist[this.#afterPersist.length - 1] = message;
    return true;
  }
}

const NO_MESSAGES: readonly Message[] = [];

function requiresPersistence(type: MessageType): boolean {
  switch (type) {
    case MessageType.AppResp:
    case MessageType.Vote:
    case MessageType.VoteResp:
    case MessageType.PreVote:
    case MessageType.PreVoteResp:
      return true;
    default:
      return false;
  }
}

/** Whether the message acknowledges entries. */
export function isAcceptance(message: Message): boolean {
  return message.type === MessageType.AppResp && !message.reject;
}
