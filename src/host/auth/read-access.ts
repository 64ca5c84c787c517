/** The keys that a user may read, for features that reveal keys without reading them. The latest member decides. */
import { EtcdError } from '../../client/channel.js';
import { parseRange } from '../../client/kv/ranges.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cell, type KeySpan } from '../../transport/control.js';
import { Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import type { MemberHandle } from '../member/handle.js';
import type { EncodedPrincipal } from './principals.js';

export type CheckingMember = Pick<MemberHandle, 'cells' | 'metrics' | 'query'>;

const ALL_KEYS = parseRange({ prefix: '' });
/** The next member is asked if one is blocked for this long. */
const QUERY_TIMEOUT_MS = 5_000;

export class ReadAccess {
  readonly #members: () => readonly CheckingMember[];
  readonly #principal: EncodedPrincipal;

  constructor(members: () => readonly CheckingMember[], principal: EncodedPrincipal) {
    this.#members = members;
    this.#principal = principal;
  }

  /** Whether authentication is enabled. */
  get isRestricted(): boolean {
    return this.#members().some(({ cells }) => cells.get(Cell.authEnabled) === 1);
  }

  /**
   * Returns the items of which the user may read every key. An item without keys needs permission for all keys.
   * Rejects with EtcdError if the user is not logged in, and with the code Unavailable if no member responds.
   */
  async filter<Item extends { readonly keys: readonly KeySpan[] }>(items: readonly Item[]): Promise<readonly Item[]> {
    if (!this.isRestricted || (await this.#check([ALL_KEYS]))[0] === true) return items;
    const readable = await this.#check(items.flatMap(({ keys }) => keys));
    let at = 0;
    return items.filter(({ keys }) => {
      at += keys.length;
      return keys.length > 0 && readable.slice(at - keys.length, at).every(Boolean);
    });
  }

  /** Rejects like {@link filter}, and also if the user may not read the key or the whole prefix, if one is given. */
  async require({ key, prefix }: { readonly key?: Uint8Array | undefined; readonly prefix?: Uint8Array | undefined }) {
    const range = key ?? (prefix === undefined ? undefined : { prefix });
    const items = range === undefined ? [] : [{ keys: [parseRange(range)] }];
    if ((await this.filter(items)).length < items.length) throw toError(EtcdErrorCode.PermissionDenied);
  }

  async #check(spans: readonly KeySpan[]): Promise<readonly boolean[]> {
    const applied = ({ metrics }: CheckingMember): number => metrics.get(Scalar.proposalsApplied);
    for (const member of this.#members().toSorted((a, b) => applied(b) - applied(a))) {
      const answered = new AbortController();
      const result = await Promise.race([
        member.query(control => control.readable(this.#principal, spans)),
        sleep(realClock, QUERY_TIMEOUT_MS, { ref: false, signal: answered.signal }),
      ]).finally(() => answered.abort());
      if (typeof result === 'number') throw toError(result as EtcdErrorCode);
      if (result !== undefined) return result;
    }
    throw toError(EtcdErrorCode.Timeout);
  }
}

function toError(code: EtcdErrorCode): EtcdError {
  const { grpcCode, message } = etcdError(code);
  return new EtcdError(grpcCode, message);
}
