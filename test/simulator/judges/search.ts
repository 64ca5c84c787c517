/**
 * Linearizability without revisions: the search of Wing and Gong with Lowe's memory, key by key, as porcupine does it.
 *
 * It looks for one order of the calls that fits their times and answers. Calls whose outcome nobody knows may stand at any
 * place behind their beginning, or nowhere. Only gets, puts and deletions of single keys that no transaction touches.
 */
import type { Message } from '../../support/messages.js';
import { Broken, type Call, type History, latin, textOf } from '../history.js';

/** States looked at for one key before the judge gives up: that is no verdict. */
const STATES_MAX = 200_000;

interface Step {
  readonly call: Call;
  readonly calledMs: number;
  readonly returnedMs: number;
}

/** Returns for how many keys no verdict was found. */
export function judgeBySearch({ calls }: History): number {
  const byKey = new Map<string, Step[]>();
  for (const call of calls) {
    if (call.method === 'Txn' || call.request.serializable === true || isRange(call.request)) continue;
    if (call.answer === undefined && call.method === 'Range') continue;
    const key = latin(call.request.key);
    const steps = byKey.get(key) ?? [];
    byKey.set(key, steps);
    steps.push({ call, calledMs: call.calledMs, returnedMs: call.answer?.returnedMs ?? Number.POSITIVE_INFINITY });
  }
  let undecided = 0;
  for (const [key, steps] of byKey) {
    const verdict = search(withoutUnseen(steps));
    if (verdict === undefined) undecided += 1;
    if (verdict === false) throw new Broken('search', `no order explains the answers for ${key}: ${textOf(steps)}`);
  }
  return undecided;
}

/**
 * Leaves out unanswered puts of values that no answer shows. They explain nothing, and each of them would double the
 * number of orders to try.
 */
function withoutUnseen(steps: readonly Step[]): Step[] {
  const seen = new Set(steps.map(({ call }) => valueFoundBy(call)));
  return steps.filter(
    ({ call: { answer, method, request } }) =>
      answer !== undefined || method !== 'Put' || seen.has(latin(request.value)),
  );
}

/** The value that the key had according to the call's answer; undefined if the answer shows none. */
function valueFoundBy({ answer }: Call): string | undefined {
  const { kvs, prev_kvs = kvs, prev_kv } = answer?.response ?? {};
  const kv = (prev_kv ?? (prev_kvs as Message[] | undefined)?.[0]) as Message | undefined;
  return kv === undefined ? undefined : latin(kv.value);
}

function isRange({ range_end }: Message): boolean {
  return range_end !== undefined && (range_end as Uint8Array).length > 0;
}

/** Undefined: given up. */
function search(steps: readonly Step[]): boolean | undefined {
  const sorted = [...steps].sort((a, b) => a.calledMs - b.calledMs);
  const seen = new Set<string>();
  /** All before `first` are done, and those behind it whose bit is set. */
  const stack: { readonly first: number; readonly done: bigint; readonly value: string | undefined }[] = [];
  stack.push({ first: 0, done: 0n, value: undefined });
  while (stack.length > 0) {
    const { first, done, value } = stack.pop()!;
    const name = `${first} ${done} ${value}`;
    if (seen.has(name)) continue;
    seen.add(name);
    if (seen.size > STATES_MAX) return undefined;
    // Whoever comes next began before anybody who is not done has returned.
    const candidates: number[] = [];
    let endMs = Number.POSITIVE_INFINITY;
    for (let at = first; at < sorted.length && sorted[at]!.calledMs <= endMs; at += 1) {
      if ((done >> BigInt(at - first)) & 1n) continue;
      candidates.push(at);
      endMs = Math.min(endMs, sorted[at]!.returnedMs);
    }
    if (endMs === Number.POSITIVE_INFINITY) return true;
    // What has no answer is tried last.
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

/** The key's value behind the call; undefined: it cannot have been made here. */
function apply(call: Call, value: string | undefined): { value: string | undefined } | undefined {
  const { method, request, answer } = call;
  const showsValue = answer !== undefined && (method === 'Range' || request.prev_kv === true);
  if (showsValue && valueFoundBy(call) !== value) return undefined;
  if (method === 'Range') return { value };
  return { value: method === 'Put' ? latin(request.value) : undefined };
}
