/**
 * Checks linearizability without revisions: the Wing and Gong search with Lowe's memoization, per key, as in Porcupine.
 *
 * It searches for an order of the calls that is consistent with their times and responses. A call with an unknown
 * outcome may take effect at any time after its start, or never. Only gets, puts and deletions of single keys that no
 * transaction touches are checked.
 */
import type { Message } from '../../support/messages.js';
import { type Call, formatValue, type History, latin, Violation } from '../history.js';

/** Number of states per key after which the search gives up without a verdict. */
const STATES_MAX = 200_000;

interface Step {
  readonly call: Call;
  readonly calledMs: number;
  readonly returnedMs: number;
}

/** Returns the number of keys without a verdict. */
export function checkBySearch({ calls }: History): number {
  const byKey = new Map<string, Step[]>();
  for (const call of calls) {
    if (call.method === 'Txn' || call.request.serializable === true || isRange(call.request)) continue;
    if (call.result === undefined && call.method === 'Range') continue;
    const key = latin(call.request.key);
    const steps = byKey.get(key) ?? [];
    byKey.set(key, steps);
    steps.push({ call, calledMs: call.calledMs, returnedMs: call.result?.returnedMs ?? Number.POSITIVE_INFINITY });
  }
  let undecided = 0;
  for (const [key, steps] of byKey) {
    const verdict = search(withoutUnseen(steps));
    if (verdict === undefined) undecided += 1;
    if (verdict === false)
      throw new Violation('search', `no order explains the responses for ${key}: ${formatValue(steps)}`);
  }
  return undecided;
}

/**
 * Omits puts with an unknown outcome whose value appears in no response. They explain nothing, and each would double
 * the number of orders to try.
 */
function withoutUnseen(steps: readonly Step[]): Step[] {
  const seen = new Set(steps.map(({ call }) => valueFoundBy(call)));
  return steps.filter(
    ({ call: { result, method, request } }) =>
      result !== undefined || method !== 'Put' || seen.has(latin(request.value)),
  );
}

/** Returns the key's value according to the call's response, or undefined if the response has none. */
function valueFoundBy({ result }: Call): string | undefined {
  const { kvs, prev_kvs = kvs, prev_kv } = result?.response ?? {};
  const kv = (prev_kv ?? (prev_kvs as Message[] | undefined)?.[0]) as Message | undefined;
  return kv === undefined ? undefined : latin(kv.value);
}

function isRange({ range_end }: Message): boolean {
  return range_end !== undefined && (range_end as Uint8Array).length > 0;
}

/** Returns whether the steps are linearizable, or undefined if the search gave up. */
function search(steps: readonly Step[]): boolean | undefined {
  const sorted = [...steps].sort((a, b) => a.calledMs - b.calledMs);
  const seen = new Set<string>();
  /** The steps before `first` are linearized, and so are the later ones whose bit is set in `done`. */
  const stack: { readonly first: number; readonly done: bigint; readonly value: string | undefined }[] = [];
  stack.push({ first: 0, done: 0n, value: undefined });
  while (stack.length > 0) {
    const { first, done, value } = stack.pop()!;
    const name = `${first} ${done} ${value}`;
    if (seen.has(name)) continue;
    seen.add(name);
    if (seen.size > STATES_MAX) return undefined;
    // The next step must have started before any remaining step returned.
    const candidates: number[] = [];
    let endMs = Number.POSITIVE_INFINITY;
    for (let at = first; at < sorted.length && sorted[at]!.calledMs <= endMs; at += 1) {
      if ((done >> BigInt(at - first)) & 1n) continue;
      candidates.push(at);
      endMs = Math.min(endMs, sorted[at]!.returnedMs);
    }
    if (endMs === Number.POSITIVE_INFINITY) return true;
    // Calls without a response are tried last.
    for (const at of candidates.sort((a, b) => sorted[b]!.returnedMs - sorted[a]!.returnedMs)) {
      const { call, calledMs } = sorted[at]!;
      const next = calledMs > endMs ? undefined : apply(call, value);
      if (next === undefined) continue;
      let [newFirst, newDone] = [first, done | (1n << BigInt(at - first))];
      for (; newDone & 1n; newDone >>= 1n) newFirst += 1;
      stack.push({ first: newFirst, done: newDone, value: next.value });
    }
  }
  return false;
}

/** Returns the key's value after the call, or undefined if the call cannot be linearized here. */
function apply(call: Call, value: string | undefined): { value: string | undefined } | undefined {
  const { method, request, result } = call;
  const showsValue = result !== undefined && (method === 'Range' || request.prev_kv === true);
  if (showsValue && valueFoundBy(call) !== value) return undefined;
  if (method === 'Range') return { value };
  return { value: method === 'Put' ? latin(request.value) : undefined };
}
