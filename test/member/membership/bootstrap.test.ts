import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesToHex, utf8Decode } from '../../../src/base/bytes.js';
import { bootstrapLog } from '../../../src/member/membership/bootstrap.js';
import { bootstrapIds } from '../../../src/transport/derived-ids.js';
import { decode, encode } from '../../../src/wire/schema.js';

const PEER_URLS = [['http://h1:2380'], ['http://h2:2380'], ['http://h3:2380']];
const MEMBER_IDS = bootstrapIds(PEER_URLS, 'tkn').memberIds;
const INITIAL_MEMBERS = PEER_URLS.map((urls, i) => ({ id: MEMBER_IDS[i]!, name: `m${i + 1}`, peerUrls: urls }));

test('bootstrapLog writes one committed ConfChange per member in term 1, ordered by id', () => {
  const { entries, hardState, confState } = bootstrapLog(INITIAL_MEMBERS);
  assert.deepEqual(
    entries.map(({ type, term, index }) => [type, term, index]),
    [
      [1, 1, 1],
      [1, 1, 2],
      [1, 1, 3],
    ],
  );
  assert.deepEqual(hardState, { term: 1, vote: 0n, commit: 3 });
  const ascending = [0x2594e4c5637b898dn, 0x3193c1ef88edd35fn, 0xcba989ddb574d14cn];
  assert.deepEqual(confState.voters, ascending);
  assert.deepEqual(
    entries.map(entry => decode('raftpb.ConfChange', entry.data).node_id),
    ascending,
  );
});

test("bootstrap entries match etcd's encoding: zero fields are written, and the context has the decimal id", () => {
  const [first] = bootstrapLog(INITIAL_MEMBERS).entries;
  const change = decode('raftpb.ConfChange', first!.data);
  assert.equal(utf8Decode(change.context!), `{"id":${0x2594e4c5637b898dn},"peerURLs":["http://h2:2380"],"name":"m2"}`);
  assert.equal(bytesToHex(first!.data.subarray(0, 4)), '08001000');
  assert.deepEqual(encode('raftpb.ConfChange', change), first!.data);
});

test('bootstrapLog ignores the order of the initial members and rejects duplicate ids', () => {
  assert.deepEqual(bootstrapLog([...INITIAL_MEMBERS].reverse()), bootstrapLog(INITIAL_MEMBERS));
  assert.throws(() => bootstrapLog([INITIAL_MEMBERS[0]!, INITIAL_MEMBERS[0]!]), /distinct/);
});
