/** The outcomes of `stm()` under exact faults. */
import assert from 'node:assert/strict';
import { ClosedError, GrpcCode, UnknownOutcomeError } from '../../../src/client/client.js';
import { SLOW_KEY } from './request-faults.js';
import { disconnect, scenario, wrapServers } from './scripted.js';

scenario('stm runs its callback again if the callback has caught the error of a compacted read', async ({ direct }) => {
  let runs = 0;
  await direct.stm(async tx => {
    await tx.get('a');
    if (runs++ === 0) await direct.compact((await direct.put('b', 'stored')).revision);
    tx.put('copy', (await tx.get('b').catch(() => undefined))?.value ?? 'missing');
  });
  assert.equal((await direct.get('copy'))?.value, 'stored');
});

scenario('stm repeats a read that has failed', async world => {
  const { client, network } = world.connect({ connectTimeoutMs: 100 });
  const reconnect = disconnect(network);
  await client.stm(async tx => {
    await assert.rejects(tx.get('a'), { code: GrpcCode.Unavailable });
    reconnect();
    await world.pause(1_000);
    assert.equal(await tx.get('a'), undefined);
  });
});

scenario('stm reports the error itself if its commit was not sent', async world => {
  for (const tokenTtlMs of [undefined, 10_000]) {
    const { client, network } = world.connect({ tokenTtlMs, connectTimeoutMs: 500 });
    const write = (options = {}) => client.stm(tx => tx.put('a', ''), options);
    disconnect(network);
    await assert.rejects(write(), { name: 'EtcdError', code: GrpcCode.Unavailable });
    await assert.rejects(write({ timeoutMs: 100 }), { name: 'EtcdError', code: GrpcCode.DeadlineExceeded });
    client.close();
    await assert.rejects(write(), ClosedError);
  }
});

scenario('stm reports an unknown outcome if its commit times out or has a malformed response', async world => {
  const { client, network } = world.connect();
  await assert.rejects(
    client.stm(tx => tx.put(SLOW_KEY, ''), { timeoutMs: 500 }),
    UnknownOutcomeError,
  );
  wrapServers(network, () => ({ unary: async () => Uint8Array.of(0x0a, 0x7f) }));
  await assert.rejects(
    client.stm(tx => tx.put('a', '')),
    { name: 'UnknownOutcomeError', code: GrpcCode.Internal },
  );
});

scenario('stm sends no commit for a callback that only reads, and runs no callback after an abort', async world => {
  const { client, network } = world.connect();
  await client.stm(tx => tx.get('a').then(() => disconnect(network)));
  let runs = 0;
  await assert.rejects(
    client.stm(() => runs++, { signal: AbortSignal.abort() }),
    { name: 'AbortError' },
  );
  assert.equal(runs, 0);
});

scenario('stm rejects a callback that is not a function, and options of get()', async ({ direct }) => {
  const invalid = { code: 'KVORUM_INVALID_ARGUMENT' };
  await assert.rejects(direct.stm(undefined as never), invalid);
  await assert.rejects(
    direct.stm(tx => Reflect.apply(tx.get, tx, ['a', { revision: 1 }])),
    invalid,
  );
});
