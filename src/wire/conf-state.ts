/** Encodes `confState` as etcd stores it in its `meta` bucket: Go's JSON, with empty lists omitted. */
import { utf8Encode } from '../base/bytes.js';

/** `raftpb.ConfState` with 64-bit ids. */
interface ConfStateIds {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  readonly votersOutgoing?: readonly bigint[];
  readonly learnersNext?: readonly bigint[];
  readonly autoLeave?: boolean;
}

export function encodeConfState(confState: ConfStateIds): Uint8Array {
  const { voters, learners, votersOutgoing = [], learnersNext = [], autoLeave = false } = confState;
  const lists: readonly [string, readonly bigint[]][] = [
    ['voters', voters],
    ['learners', learners],
    ['voters_outgoing', votersOutgoing],
    ['learners_next', learnersNext],
  ];
  const fields = lists.filter(([, ids]) => ids.length > 0).map(([name, ids]) => `"${name}":[${ids.join(',')}],`);
  return utf8Encode(`{${fields.join('')}"auto_leave":${autoLeave}}`);
}
