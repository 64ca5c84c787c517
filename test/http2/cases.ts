/**
 * Table-driven conformance cases: the frames that a client sends and the required server behavior. Every accepted
 * request gets the response `ok` as soon as it has ended.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ErrorCode } from '../../src/http2/error-codes.js';
import type { Http2Limits } from '../../src/http2/limits.js';
import { block, type Fields, Flag, FrameType, frame, headersFrame, Peer, Phase, POST, text, uint32 } from './peer.js';

/** The expected outcome: a connection error, an error or a response on stream 1, or a connection that stays open. */
export type Expected =
  { readonly goaway: number } | { readonly reset: number } | 'response' | 'alive' | 'ping ack' | 'closed';

export interface Case {
  readonly name: string;
  readonly send: readonly Uint8Array[];
  readonly expect: Expected;
  /** Frames sent first. Their responses are ignored. */
  readonly before?: readonly Uint8Array[];
  readonly limits?: Partial<Http2Limits>;
  /** The outcome is expected at the next tick, not immediately. */
  readonly later?: boolean;
}

export const { ProtocolError, StreamClosed, FrameSizeError, FlowControlError, CompressionError } = ErrorCode;
export const goaway = (code: number): Expected => ({ goaway: code });
export const reset = (code: number): Expected => ({ reset: code });
export const priority = (streamId: number, dependsOn: number, weight = 15): Uint8Array =>
  frame(FrameType.Priority, 0, streamId, [...uint32(dependsOn), weight]);
export const ping = (data: number[] = [0, 0, 0, 0, 0, 0, 0, 0]): Uint8Array => frame(FrameType.Ping, 0, 0, data);
export const goawayFrame = (code: number): Uint8Array => frame(FrameType.Goaway, 0, 0, [...uint32(0), ...uint32(code)]);
export const GET_FIELDS: Fields = POST.map(([name, value]) => [name, name === ':method' ? 'GET' : value] as const);
export const COMPLETE_REQUEST = headersFrame(1, true);
export const OPEN_REQUEST = headersFrame(1, false);
export const POST_BLOCK = block(POST);
const HALF = POST_BLOCK.length >> 1;
export const PARTIAL_HEADERS = frame(FrameType.Headers, Flag.EndStream, 1, POST_BLOCK.slice(0, HALF));
export const continuation = (flags: number, streamId = 1, payload: number[] = POST_BLOCK.slice(HALF)): Uint8Array =>
  frame(FrameType.Continuation, flags, streamId, payload);
export const padded = (fragment: number[], padding: number): number[] => [
  padding,
  ...fragment,
  ...new Array<number>(padding).fill(0),
];
export const withBlock = (...octets: number[]): Uint8Array =>
  frame(FrameType.Headers, Flag.EndHeaders | Flag.EndStream, 1, octets);
export const withFields = (fields: Fields): Uint8Array => headersFrame(1, true, fields);
export const without = (name: string): Fields => POST.filter(field => field[0] !== name);
export const replaced = (name: string, value: string): Fields =>
  POST.map(field => (field[0] === name ? ([name, value] as const) : field));

export function run({ name, send, expect, before, limits, later }: Case): void {
  it(name, () => {
    const peer = Peer.open(limits);
    peer.onRequest = request => {
      request.endHook = () => request.respond();
    };
    for (const bytes of before ?? []) {
      peer.send(bytes);
      peer.frames();
    }
    peer.send(...send);
    if (later === true) {
      assert.equal(peer.connection.phase, Phase.Open);
      peer.connection.tick(peer.nowMs);
    }
    if (expect === 'response') return expectResponse(peer);
    if (expect === 'alive') {
      peer.frames();
      return peer.expectAlive();
    }
    if (expect === 'ping ack') return void assert.equal(peer.expectFrame(FrameType.Ping).flags, Flag.Ack);
    if (expect === 'closed') return void assert.equal(peer.connection.phase, Phase.Finished);
    if ('goaway' in expect) peer.expectGoaway(expect.goaway);
    else peer.expectReset(1, expect.reset);
  });
}

function expectResponse(peer: Peer): void {
  const frames = peer.frames().filter(({ type, streamId }) => streamId === 1 && type !== FrameType.WindowUpdate);
  assert.deepEqual(
    frames.map(({ type }) => type),
    [FrameType.Headers, FrameType.Data, FrameType.Headers],
  );
  assert.deepEqual(peer.fields(frames[0]!), [[':status', '200']]);
  assert.equal(text(frames[1]!.payload), 'ok');
  assert.equal(frames[2]!.flags, Flag.EndHeaders | Flag.EndStream);
  assert.equal(peer.connection.streams, 0);
  peer.expectAlive();
}

/** All cases of this process. */
export const allCases: Case[] = [];

export function section(name: string, cases: readonly Case[]): void {
  allCases.push(...cases);
  describe(name, () => {
    for (const one of cases) run(one);
  });
}
