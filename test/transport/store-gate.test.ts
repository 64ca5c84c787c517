/** Which gate a host thread and its threads use. test/host/system-process.test.ts tests the gate with real stores. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { getEnvironmentData, setEnvironmentData, Worker } from 'node:worker_threads';
import { STORE_GATE_KEY, StoreGate } from '../../src/transport/store-gate.js';
import { withDeadline } from '../support/wait.js';

const MODULE = new URL('../../src/transport/store-gate.js', import.meta.url).href;

function gateState(): number {
  return new Int32Array(getEnvironmentData(STORE_GATE_KEY) as SharedArrayBuffer)[0]!;
}

test('the first copy of the library shuts the gate of threads that start after a second copy was loaded', async t => {
  t.after(() => setEnvironmentData(STORE_GATE_KEY, undefined));
  const first = StoreGate.forThreads();
  const second: typeof import('../../src/transport/store-gate.js') = await import(`${MODULE}?copy`);
  second.StoreGate.forThreads();
  first.shut(0);
  assert.notEqual(gateState(), 0);
});

test('a gate that was created in another realm is reused', t => {
  t.after(() => setEnvironmentData(STORE_GATE_KEY, undefined));
  const memory: SharedArrayBuffer = runInNewContext('new SharedArrayBuffer(12)');
  setEnvironmentData(STORE_GATE_KEY, memory);
  StoreGate.forThreads();
  StoreGate.ofThisThread().enter();
  assert.equal(new Int32Array(memory)[0], 1);
});

test("a worker that hosts a cluster does not shut its parent's gate", async t => {
  t.after(() => setEnvironmentData(STORE_GATE_KEY, undefined));
  StoreGate.forThreads();
  const source = `import(${JSON.stringify(MODULE)}).then(({ StoreGate }) => StoreGate.forThreads().shut(0));`;
  assert.deepEqual(await once(new Worker(source, { eval: true, execArgv: [] }), 'exit'), [0]);
  assert.equal(gateState(), 0);
});

test('a thread that is inside a gate when it is shut can enter again, and leave', async t => {
  const source = `import(${JSON.stringify(MODULE)}).then(({ StoreGate }) => {
    const gate = StoreGate.forThreads();
    gate.enter();
    gate.shut(0);
    gate.enter();
    gate.leave();
    gate.leave();
    gate.shut(Infinity);
  });`;
  const worker = new Worker(source, { eval: true, execArgv: [] });
  t.after(() => worker.terminate());
  assert.deepEqual(await withDeadline(once(worker, 'exit'), 'the exit of the thread'), [0]);
});
