/**
 * Compares the ping policy of kvorum and etcd under the same flags: when a client is disconnected, and how.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Flag, FrameType, frame } from '../../http2/peer.js';
import { certificates } from '../../support/certificates.js';
import { requireEtcd, startEtcd } from '../../support/etcd.js';
import { encodeMessage } from '../../support/messages.js';
import { startSubject } from '../../support/subject.js';
import { Attacker } from './attacker.js';

const ping = frame(FrameType.Ping, 0, 0, Buffer.from('kvorum42'));
const put = encodeMessage('PutRequest', { key: Buffer.from('k'), value: Buffer.from('v') });

/** Sends `times` pings, each after the previous ack. With `busy`, a put precedes each ping. */
async function pings(endpoint: string, times: number, busy: boolean, isSecure = false): Promise<string> {
  const attacker = await Attacker.http2(endpoint, [], isSecure);
  attacker.request(1, '/etcdserverpb.Watch/Watch');
  const acks = (): number =>
    attacker.frames.filter(({ type, flags }) => type === FrameType.Ping && flags === Flag.Ack).length;
  for (let turn = 0; turn < times && !attacker.closed; turn++) {
    const streamId = 2 * turn + 3;
    if (busy) attacker.request(streamId, '/etcdserverpb.KV/Put', put);
    if (busy) await attacker.endOf(streamId);
    const before = acks();
    attacker.write(ping);
    await attacker.until(() => acks() > before);
  }
  const outcome = attacker.outcome().startsWith('GOAWAY') ? await attacker.end() : `${acks()} answered`;
  attacker.destroy();
  return outcome;
}

const flags: readonly (readonly string[])[] = [
  [],
  ['--grpc-keepalive-min-time=0s'], // gRPC's own default, 5 minutes
  ['--grpc-keepalive-min-time=1us'],
];

test('the ping limit matches etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await Promise.all(
    flags.map(async kvorumFlags => {
      const [etcd, kvorum] = await Promise.all([
        startEtcd({ members: 1, flags: kvorumFlags }),
        startSubject('kvorum', { members: 1, kvorumFlags }),
      ]);
      try {
        for (const busy of [false, true]) {
          const expected = await pings(etcd.endpoints[0] as string, 8, busy);
          assert.match(expected, /^8 answered$|^GOAWAY 11 too_many_pings, closed$/);
          assert.equal(await pings(kvorum.endpoints[0] as string, 8, busy), expected, kvorumFlags.join(' '));
        }
      } finally {
        await Promise.all([etcd.stop(), kvorum.stop()]);
      }
    }),
  );
});

test('pings over TLS are unlimited, as in etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { server } = (await certificates()).of;
  const tls = [`--cert-file=${server.certFile}`, `--key-file=${server.keyFile}`];
  const outcomes: string[] = [];
  for (const family of ['etcd', 'kvorum'] as const) {
    const subject = await startSubject(family, { members: 1, tls });
    try {
      for (const busy of [false, true]) outcomes.push(await pings(subject.endpoints[0] as string, 50, busy, true));
    } finally {
      await subject.stop();
    }
  }
  assert.deepEqual(outcomes, ['50 answered', '50 answered', '50 answered', '50 answered']);
});
