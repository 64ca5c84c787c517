/**
 * The 146 cases of h2spec 2.6, part 2: settings, windows, messages and HPACK.
 *
 * h2spec is a Go program that is not available as a package, so each case is restated as frames and an expectation. The
 * numbering is h2spec's (sections of RFC 7540 and RFC 7541); RFC 9113 keeps each rule unless a comment says otherwise.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  allCases,
  COMPLETE_REQUEST,
  CompressionError,
  FlowControlError,
  FrameSizeError,
  goaway,
  goawayFrame,
  OPEN_REQUEST,
  POST_BLOCK,
  ProtocolError,
  ping,
  replaced,
  reset,
  section,
  withBlock,
  withFields,
  without,
} from './cases.js';
import {
  dataFrame,
  type Fields,
  Flag,
  FrameType,
  frame,
  headersFrame,
  hex,
  Peer,
  POST,
  rstStreamFrame,
  Setting,
  settingsFrame,
  text,
  windowUpdateFrame,
} from './peer.js';
import { runOnSockets } from './wire.js';

const settingFrame = (id: number, value: number): Uint8Array => settingsFrame([[id, value]]);
section('http2/6.5: SETTINGS', [
  {
    name: '6.5/1 an acknowledgement with a payload',
    send: [frame(FrameType.Settings, 1, 0, [0])],
    expect: goaway(FrameSizeError),
  },
  {
    name: '6.5/2 on a stream',
    send: [frame(FrameType.Settings, 0, 1, [0, 3, 0, 0, 0, 9])],
    expect: goaway(ProtocolError),
  },
  {
    name: '6.5/3 with an invalid length',
    send: [frame(FrameType.Settings, 0, 0, [0, 3, 0])],
    expect: goaway(FrameSizeError),
  },
  { name: '6.5.2/1 ENABLE_PUSH of 2', send: [settingFrame(Setting.EnablePush, 2)], expect: goaway(ProtocolError) },
  {
    name: '6.5.2/2 INITIAL_WINDOW_SIZE above 2^31-1',
    send: [settingFrame(Setting.InitialWindowSize, 2 ** 31)],
    expect: goaway(FlowControlError),
  },
  {
    name: '6.5.2/3 MAX_FRAME_SIZE below 2^14',
    send: [settingFrame(Setting.MaxFrameSize, 16_383)],
    expect: goaway(ProtocolError),
  },
  {
    name: '6.5.2/4 MAX_FRAME_SIZE above 2^24-1',
    send: [settingFrame(Setting.MaxFrameSize, 2 ** 24)],
    expect: goaway(ProtocolError),
  },
  { name: '6.5.2/5 an unknown setting', send: [settingFrame(0xff, 1), ping()], expect: 'ping ack' },
]);

describe('http2/6.5.3: SETTINGS take effect in order and are acknowledged', () => {
  it('1 the last of several INITIAL_WINDOW_SIZE counts', () => {
    const peer = Peer.open();
    peer.onRequest = request => request.respond();
    peer.send(
      settingsFrame([
        [Setting.InitialWindowSize, 100],
        [Setting.InitialWindowSize, 1],
      ]),
      COMPLETE_REQUEST,
    );
    const frames = peer.frames();
    assert.deepEqual([frames[0]!.type, frames[0]!.flags], [FrameType.Settings, Flag.Ack]);
    assert.deepEqual(text(frames.find(({ type }) => type === FrameType.Data)!.payload), 'o');
  });

  it('2 each SETTINGS is acknowledged at once', () => {
    const peer = Peer.open();
    peer.send(settingsFrame([]), settingsFrame([]));
    assert.deepEqual(
      peer.frames().map(({ type, flags }) => [type, flags]),
      [
        [FrameType.Settings, Flag.Ack],
        [FrameType.Settings, Flag.Ack],
      ],
    );
  });
});

section('http2/6.7, 6.8, 7: PING, GOAWAY, error codes', [
  { name: '6.7/1 PING', send: [ping([8, 7, 6, 5, 4, 3, 2, 1])], expect: 'ping ack' },
  {
    name: '6.7/2 an unexpected acknowledgement is ignored',
    send: [frame(FrameType.Ping, 1, 0, [1, 2, 3, 4, 5, 6, 7, 8])],
    expect: 'alive',
  },
  {
    name: '6.7/3 PING on a stream',
    send: [frame(FrameType.Ping, 0, 1, [1, 2, 3, 4, 5, 6, 7, 8])],
    expect: goaway(ProtocolError),
  },
  { name: '6.7/4 PING with an invalid length', send: [ping([1, 2, 3, 4, 5, 6])], expect: goaway(FrameSizeError) },
  {
    name: '6.8/1 GOAWAY on a stream',
    send: [frame(FrameType.Goaway, 0, 1, [0, 0, 0, 0, 0, 0, 0, 0])],
    expect: goaway(ProtocolError),
  },
  {
    name: '6.8 GOAWAY with an invalid length',
    send: [frame(FrameType.Goaway, 0, 0, [0, 0, 0, 0])],
    expect: goaway(FrameSizeError),
  },
  { name: '7/1 GOAWAY with an unknown code', send: [OPEN_REQUEST, goawayFrame(0xff), ping()], expect: 'ping ack' },
  {
    name: '7/2 RST_STREAM with an unknown code',
    before: [OPEN_REQUEST],
    send: [rstStreamFrame(1, 0xff), ping()],
    expect: 'ping ack',
  },
]);

const MAX_WINDOW = 2 ** 31 - 1;
section('http2/6.9: WINDOW_UPDATE', [
  { name: '6.9/1 zero increment on the connection', send: [windowUpdateFrame(0, 0)], expect: goaway(ProtocolError) },
  {
    name: '6.9/2 zero increment on a stream',
    before: [OPEN_REQUEST],
    send: [windowUpdateFrame(1, 0)],
    expect: reset(ProtocolError),
  },
  {
    name: '6.9/3 with an invalid length',
    send: [frame(FrameType.WindowUpdate, 0, 0, [0, 0, 1])],
    expect: goaway(FrameSizeError),
  },
  {
    name: '6.9.1/2 beyond 2^31-1 on the connection',
    send: [windowUpdateFrame(0, MAX_WINDOW), windowUpdateFrame(0, MAX_WINDOW)],
    expect: goaway(FlowControlError),
  },
  {
    name: '6.9.1/3 beyond 2^31-1 on a stream',
    before: [OPEN_REQUEST],
    send: [windowUpdateFrame(1, MAX_WINDOW), windowUpdateFrame(1, MAX_WINDOW)],
    expect: reset(FlowControlError),
  },
  {
    name: '6.9.2/3 an initial window above 2^31-1',
    send: [settingFrame(Setting.InitialWindowSize, 2 ** 32 - 1)],
    expect: goaway(FlowControlError),
  },
]);

describe('http2/6.9.1, 6.9.2: windows and DATA', () => {
  const sizes = (peer: Peer) =>
    peer
      .frames()
      .filter(({ type }) => type === FrameType.Data)
      .map(({ payload }) => payload.length);

  it('6.9.1/1 sends one octet into a window of one octet', () => {
    const peer = Peer.open({}, [[Setting.InitialWindowSize, 1]]);
    peer.onRequest = request => request.respond();
    peer.send(COMPLETE_REQUEST);
    assert.deepEqual(sizes(peer), [1]);
  });

  it('6.9.2/1 sends more when the initial window grows after the request', () => {
    const peer = Peer.open({}, [[Setting.InitialWindowSize, 0]]);
    peer.onRequest = request => request.respond();
    peer.send(COMPLETE_REQUEST);
    assert.deepEqual(sizes(peer), []);
    peer.send(settingFrame(Setting.InitialWindowSize, 1));
    assert.deepEqual(sizes(peer), [1]);
  });

  it('6.9.2/2 waits until a negative window is positive again', () => {
    const peer = Peer.open({}, [[Setting.InitialWindowSize, 3]]);
    peer.onRequest = request => request.respond('octets');
    peer.send(COMPLETE_REQUEST);
    assert.deepEqual(sizes(peer), [3]);
    peer.send(settingFrame(Setting.InitialWindowSize, 2), windowUpdateFrame(1, 1));
    assert.deepEqual(sizes(peer), []);
    peer.send(windowUpdateFrame(1, 1));
    assert.deepEqual(sizes(peer), [1]);
  });
});

const fields = (...extra: Fields): Uint8Array => withFields([...POST, ...extra]);
section('http2/8.1: requests', [
  {
    name: '8.1/1 a second HEADERS without END_STREAM',
    before: [OPEN_REQUEST],
    send: [OPEN_REQUEST],
    expect: reset(ProtocolError),
  },
  { name: '8.1.2/1 an uppercase field name', send: [fields(['X-TEST', 'ok'])], expect: reset(ProtocolError) },
  {
    name: '8.1.2.1/1 an unknown pseudo-header',
    send: [withFields([[':test', 'ok'], ...POST])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.1/2 a pseudo-header of responses',
    send: [withFields([...POST.slice(0, 4), [':status', '200'], ...POST.slice(4)])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.1/3 a pseudo-header in trailers',
    before: [OPEN_REQUEST],
    send: [headersFrame(1, true, [[':method', 'POST']])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.1/4 a pseudo-header after others',
    send: [withFields([['x', 'y'], ...POST])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.2/1 a connection-specific field',
    send: [fields(['connection', 'keep-alive'])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.2/2 TE with a value other than trailers',
    send: [fields(['te', 'trailers, deflate'])],
    expect: reset(ProtocolError),
  },
  { name: '8.1.2.3/1 an empty path', send: [withFields(replaced(':path', ''))], expect: reset(ProtocolError) },
  ...[':method', ':scheme', ':path'].flatMap((name, index) => [
    { name: `8.1.2.3/${index + 2} no ${name}`, send: [withFields(without(name))], expect: reset(ProtocolError) },
    {
      name: `8.1.2.3/${index + 5} ${name} twice`,
      send: [withFields([POST.find(field => field[0] === name)!, ...POST])],
      expect: reset(ProtocolError),
    },
  ]),
  {
    name: '8.1.2.6/1 content-length differs from the DATA frame',
    send: [headersFrame(1, false, [...POST, ['content-length', '1']]), dataFrame(1, true, [1, 2, 3, 4])],
    expect: reset(ProtocolError),
  },
  {
    name: '8.1.2.6/2 content-length differs from the sum of the DATA frames',
    send: [
      headersFrame(1, false, [...POST, ['content-length', '1']]),
      dataFrame(1, false, [1]),
      dataFrame(1, true, [2]),
    ],
    expect: reset(ProtocolError),
  },
  {
    name: '8.2/1 PUSH_PROMISE',
    send: [frame(FrameType.PushPromise, 4, 1, [0, 0, 0, 2, ...POST_BLOCK])],
    expect: goaway(ProtocolError),
  },
]);

section('hpack', [
  {
    name: '2.3.3/1 an index outside of the tables',
    send: [withBlock(...POST_BLOCK, 0xc6)],
    expect: goaway(CompressionError),
  },
  {
    name: '2.3.3/2 a literal whose name is outside',
    send: [withBlock(...POST_BLOCK, 0x7f, 0x07, 1, 0x78)],
    expect: goaway(CompressionError),
  },
  {
    name: '4.2/1 a size update at the end of a block',
    send: [withBlock(...POST_BLOCK, 0x20)],
    expect: goaway(CompressionError),
  },
  {
    name: '5.2/1 Huffman padding of more than seven bits',
    send: [withBlock(...POST_BLOCK, ...hex('000161821fff'))],
    expect: goaway(CompressionError),
  },
  {
    name: '5.2/2 Huffman padding of zeros',
    send: [withBlock(...POST_BLOCK, ...hex('0001618118'))],
    expect: goaway(CompressionError),
  },
  {
    name: '5.2/3 Huffman EOS',
    send: [withBlock(...POST_BLOCK, ...hex('00016184ffffffff'))],
    expect: goaway(CompressionError),
  },
  { name: '6.1/1 index 0', send: [withBlock(...POST_BLOCK, 0x80)], expect: goaway(CompressionError) },
  {
    name: '6.3/1 a size update above the limit',
    send: [withBlock(0x3f, 0xe2, 0x1f, ...POST_BLOCK)],
    expect: goaway(CompressionError),
  },
]);

runOnSockets(allCases);
