/** The types of a transaction's responses. The compiler checks them, and the assertions check that they are true. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ExactTransaction, Operation, OperationResult, Transaction, TxnResult } from 'kvorum';
import { useTestCluster } from '../support/cluster.js';

type Extends<Type, Other> = [Type] extends [Other] ? true : false;
type IsExact<Txn> = Extends<Txn, ExactTransaction<Txn>>;

const etcd = useTestCluster({ members: 1 });

test('each response has the type of its operation', async () => {
  const { client } = etcd;
  const { responses } = await client.txn({ success: [{ put: 'a', value: '1' }, { get: 'a' }, { delete: 'b' }] });
  assert.deepEqual([responses[0].previous, responses[1].count, responses[2].deleted], [undefined, 1, 0]);
  const result = await client.txn({
    compare: [{ key: 'a', version: 0 }],
    success: [{ put: 'a', value: '2' }],
    failure: [{ get: 'a' }],
  });
  const isTypedBeforeCheck: Extends<(typeof result.responses)[0], { count: number }> = false;
  assert.equal(isTypedBeforeCheck, result.succeeded);
  assert.equal(result.succeeded ? result.responses[0].previous?.value : result.responses[0].kvs[0]?.value, '1');
});

test('programs that use the general types of a transaction still compile', async () => {
  const { client } = etcd;
  const success: Operation[] = [{ get: 'a' }];
  const transaction: Transaction = { success };
  const results: TxnResult[] = [await client.txn(transaction), await client.txn({ success }), await client.txn({})];
  const { succeeded, responses } = await client.txn({ compare: [{ key: 'a', version: 9 }], success: [{ get: 'a' }] });
  const beyond: OperationResult | undefined = responses[3];
  const kinds = [...results, { responses }].flatMap(result => result.responses.map(({ kind }) => kind));
  assert.deepEqual([succeeded, beyond, kinds], [false, undefined, ['get', 'get']]);
});

test('a misspelled property of a transaction is rejected by the compiler and at run time', async () => {
  const [branch, option] = [{ compare: [], sucess: [] }, { success: [{ put: 'a', value: '', leese: 1n }] }] as const;
  const compiles: [IsExact<typeof branch>, IsExact<typeof option>] = [false, false];
  const outcomes = await Promise.allSettled([branch, option].map(txn => etcd.client.txn(txn as Transaction)));
  assert.deepEqual(
    outcomes.map(({ status }) => status === 'fulfilled'),
    compiles,
  );
});
