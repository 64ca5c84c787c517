/** The record of which clients have granted or renewed a lease. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeaseTable } from '../../../src/host/intercept/lease-table.js';
import type { Renewer } from '../../../src/host/intercept/renewer.js';
import { encode } from '../../../src/wire/schema.js';

function createTable(clock = { nowMs: () => 0 }) {
  const table = new LeaseTable<string>(clock);
  const note = (kind: 'grant' | 'renewal', ID: number, TTL: number, owner: string): void => {
    const response = encode('etcdserverpb.LeaseGrantResponse', { header: { revision: 5 }, ID, TTL });
    table.noteResponse(kind, response, owner, undefined);
  };
  return { table, note, findOwner: (id: bigint) => table.entries.get(id)?.owner };
}

test('a lease belongs to its last renewer, until a renewal finds it gone', () => {
  const { note, findOwner } = createTable();
  note('grant', 1, 5, 'a');
  note('renewal', 1, 5, 'b');
  assert.equal(findOwner(1n), 'b');
  note('renewal', 1, 0, 'b');
  assert.equal(findOwner(1n), undefined);
});

test('expired leases are forgotten before an older lease with a long TTL, and the record is bounded', () => {
  let nowMs = 0;
  const { note, findOwner } = createTable({ nowMs: () => nowMs });
  note('grant', 1, 3_600, 'leak');
  for (let id = 2; id < 5_000; id++, nowMs += 10) note('grant', id, 1, 'brief');
  assert.deepEqual([findOwner(1n), findOwner(2n)], ['leak', undefined]);
  for (let id = 5_000; id < 110_000; id++) note('grant', id, 60, 'many');
  assert.deepEqual([findOwner(1n), findOwner(60_000n)], [undefined, 'many']);
});

test('a lease has the renewals of its open streams and of the last one, until its ID is granted again', () => {
  const { table, note } = createTable();
  const renewers = [{ stream: {} }, {}, {}] as Renewer[];
  for (const renewer of [...renewers, ...renewers]) table.noteRenewal(1n, 'a', renewer);
  assert.deepEqual(
    table.entries.get(1n)?.renewals?.map(({ number }) => number),
    [4, 6],
  );
  note('grant', 1, 5, 'b');
  assert.equal(table.entries.get(1n)?.renewals, undefined);
});
