/** The keys that a user may read, for features that reveal keys without reading them. The latest member decides. */
import { ALL_KEYS, KeyRanges, type KeySpan } from '../../base/key-ranges.js';
import { parseRange } from '../../client/kv/ranges.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cell, type UserPermissions } from '../../transport/control.js';
import { Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { createEtcdError } from '../member/call.js';
import type { MemberHandle } from '../member/handle.js';
import type { EncodedPrincipal } from './principals.js';

export type CheckingMember = Pick<MemberHandle, 'cells' | 'metrics' | 'query'>;

/** A user, and the keys that it may read. */
export interface Reader {
  /** Undefined if authentication is disabled. */
  readonly user: string | undefined;
  readonly keys: KeyRanges;
  /** The keys that it may write. */
  readonly writable: readonly KeySpan[];
}

const UNRESTRICTED: Reader = { user: undefined, keys: new KeyRanges([ALL_KEYS]), writable: [ALL_KEYS] };
/** The next member is asked if one is blocked for this long. */
const QUERY_TIMEOUT_MS = 5_000;

export class ReadAccess {
  readonly #members: () => readonly CheckingMember[];
  readonly #principal: EncodedPrincipal;
  #wasAccepted = false;

  constructor(members: () => readonly CheckingMember[], principal: EncodedPrincipal) {
    this.#members = members;
    this.#principal = principal;
  }

  /** Whether authentication is enabled. */
  get isRestricted(): boolean {
    return this.#members().some(({ cells }) => cells.get(Cell.authEnabled) === 1);
  }

  /**
   * Returns the user's current permissions. Rejects with EtcdError if the user is not logged in, and with the code
   * Unavailable if no member responds.
   */
  async identify(): Promise<Reader> {
    if (!this.isRestricted) return UNRESTRICTED;
    const { user, readable, writable, isOutdated } = await this.#query();
    // Like an open watch, a reader that was accepted with a signed token survives a change of another user.
    if (isOutdated && !this.#wasAccepted) throw createEtcdError(EtcdErrorCode.AuthOldRevision);
    this.#wasAccepted = true;
    return { user, keys: new KeyRanges(readable), writable };
  }

  /**
   * Returns the items of which the user may read every key. An item without keys needs permission for all keys.
   * Rejects like {@link identify}.
   */
  async filter<Item extends { readonly keys: readonly KeySpan[] }>(items: readonly Item[]): Promise<readonly Item[]> {
    const { keys: readable } = await this.identify();
    if (readable.coversAll) return items;
    return items.filter(({ keys }) => keys.length > 0 && keys.every(span => readable.covers(span.key, span.rangeEnd)));
  }

  /** Rejects like {@link identify}, and also if the user may not read the key or the whole prefix, if one is given. */
  async require({ key, prefix }: { readonly key?: Uint8Array | undefined; readonly prefix?: Uint8Array | undefined }) {
    const range = key ?? (prefix === undefined ? undefined : { prefix });
    const items = range === undefined ? [] : [{ keys: [parseRange(range)] }];
    if ((await this.filter(items)).length < items.length) throw createEtcdError(EtcdErrorCode.PermissionDenied);
  }

  async #query(): Promise<UserPermissions> {
    const applied = ({ metrics }: CheckingMember): number => metrics.get(Scalar.proposalsApplied);
    for (const member of this.#members().toSorted((a, b) => applied(b) - applied(a))) {
      const answered = new AbortController();
      const result = await Promise.race([
        member.query(control => control.permissions(this.#principal)),
        sleep(realClock, QUERY_TIMEOUT_MS, { ref: false, signal: answered.signal }),
      ]).finally(() => answered.abort());
      if (typeof result === 'number') throw createEtcdError(result);
      if (result !== undefined) return result;
    }
    throw createEtcdError(EtcdErrorCode.Timeout);
  }
}
