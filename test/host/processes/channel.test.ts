import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { Channel, type FromHost, type ToHost } from '../../../src/host/processes/channel.js';
import { createTempDirectory } from '../../support/server-process.js';

test('a connection reset by a killed peer closes the channel without an uncaught error', async t => {
  const { path, remove } = await createTempDirectory('kvorum-test-');
  t.after(remove);
  const server = createServer().listen(join(path, 'host.sock'));
  t.after(() => server.close());
  await once(server, 'listening');
  const killed = connect(join(path, 'host.sock')).pause();
  const [socket] = (await once(server, 'connection')) as [Socket];
  const errors: NodeJS.ErrnoException[] = [];
  socket.on('error', error => errors.push(error));
  const channel = new Channel<ToHost, FromHost>(socket, () => assert.fail('unexpected message'));
  channel.send('stopped');
  await once(killed, 'connect');
  while (socket.writableLength > 0) await nextRound();
  killed.destroy();
  await channel.closed;
  assert.deepEqual(
    errors.map(({ code }) => code),
    ['ECONNRESET'],
  );
});
