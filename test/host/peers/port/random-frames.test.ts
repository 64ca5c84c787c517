/** Properties of the frame codec, for any split of the stream and any damage. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../../src/base/prng.js';
import { FrameDecoder, FrameEncoder, payloadBytesMax } from '../../../../src/host/peers/port/frames.js';
import { EnvelopeKind } from '../../../../src/transport/envelope.js';
import { requireEvents } from '../../../support/required-events.js';
import { seeds } from '../../../support/seeds.js';

type Frame = readonly [kind: number, aux: number, id: number, payload: Uint8Array];

const LIMIT_BYTES = 100_000;
const KINDS = [EnvelopeKind.Raft, EnvelopeKind.SnapshotChunk, EnvelopeKind.PeerReply, EnvelopeKind.Alive];

function randomFrames(prng: Prng): Frame[] {
  return Array.from({ length: 1 + prng.nextBelow(12) }, () => {
    const size = prng.nextBelow([1, 40, 40, 400, LIMIT_BYTES + 1][prng.nextBelow(5)] as number);
    const payload = Buffer.alloc(size, `${prng.nextUint32()}`);
    return [KINDS[prng.nextBelow(KINDS.length)] as number, prng.nextBelow(2 ** 16), prng.nextUint32(), payload];
  });
}

/** Encodes as a connection does: what was taken is copied only just before the encoder may reuse it. */
function encode(frames: readonly Frame[], prng: Prng): Buffer {
  const encoder = new FrameEncoder();
  const written: Buffer[] = [];
  const taken: Buffer[] = [];
  for (const frame of frames) {
    encoder.add(...frame);
    if (prng.nextBelow(2) === 0) taken.push(encoder.take());
    if (prng.nextBelow(3) > 0) continue;
    written.push(Buffer.concat(taken.splice(0)));
    encoder.recycle();
  }
  return Buffer.concat([...written, ...taken, encoder.take()]);
}

function decode(stream: Buffer, prng: Prng) {
  const frames: Frame[] = [];
  const decoder = new FrameDecoder(LIMIT_BYTES, (kind, aux, id, payload) =>
    frames.push([kind, aux, id, Buffer.from(payload)]),
  );
  let error: string | undefined;
  for (let at = 0; at < stream.length; ) {
    const size = 1 + prng.nextBelow([3, 30, 70_000][prng.nextBelow(3)] as number);
    error = decoder.push(stream.subarray(at, at + size));
    at += size;
  }
  return { frames, error };
}

test('the decoder returns the encoded frames however the stream is split', t => {
  const events = requireEvents(t, ['empty frames', 'frames above 64 KiB']);
  for (const seed of seeds(200, 3_000)) {
    const prng = new Prng(seed);
    const frames = randomFrames(prng);
    for (const [, , , { length }] of frames) {
      if (length === 0) events.count('empty frames');
      if (length > 65_536) events.count('frames above 64 KiB');
    }
    assert.deepEqual(decode(encode(frames, prng), prng), { frames, error: undefined }, `SEEDS=${seed}`);
  }
});

test('a flipped bit is always reported, and only the frames before it are delivered', t => {
  const events = requireEvents(t, ['damaged headers', 'damaged payloads']);
  for (const seed of seeds(300, 5_000)) {
    const prng = new Prng(seed);
    const frames = randomFrames(prng);
    const intact = frames.slice(0, prng.nextBelow(frames.length));
    const stream = encode(frames, prng);
    const damagedBytes = encode([frames[intact.length] as Frame], prng).length;
    const start = encode(intact, prng).length;
    const at = start + prng.nextBelow(prng.nextBelow(2) === 0 ? 20 : damagedBytes);
    events.count(at - start < 20 ? 'damaged headers' : 'damaged payloads');
    stream[at] = (stream[at] as number) ^ (1 << prng.nextBelow(8));
    const result = decode(stream, prng);
    assert.notEqual(result.error, undefined, `SEEDS=${seed}`);
    assert.deepEqual(result.frames, intact, `SEEDS=${seed}`);
  }
});

test('random bytes are rejected', () => {
  for (const seed of seeds(200, 5_000)) {
    const prng = new Prng(seed);
    const stream = Buffer.from(Array.from({ length: 20 + prng.nextBelow(100) }, () => prng.nextBelow(256)));
    assert.deepEqual(decode(stream, prng), { frames: [], error: 'the bytes are not a frame' }, `SEEDS=${seed}`);
  }
});

test('the header alone suffices to reject a frame that is too large or is meant for the host', () => {
  const prng = new Prng(1);
  const errorFor = (frame: Frame) => decode(encode([frame], prng).subarray(0, 20), prng).error ?? '';
  assert.match(errorFor([EnvelopeKind.Raft, 0, 0, Buffer.alloc(LIMIT_BYTES + 1)]), /--max-request-bytes/);
  assert.match(errorFor([EnvelopeKind.Control, 0, 0, Buffer.alloc(1)]), /unknown kind/);
});

test('the limit of a frame exceeds --max-request-bytes', () => {
  for (const bytes of [1, 1_572_864, 200 * 2 ** 20]) assert.ok(payloadBytesMax(bytes) > bytes + 2 ** 20);
});
