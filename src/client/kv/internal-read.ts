/** The reads that the client makes as steps of its calls, or for itself. */
import { Method } from '../../wire/methods.js';
import { decode, type Message } from '../../wire/schema.js';
import type { Channel } from '../channel.js';
import { fromDecodeError, fromReadError } from '../errors.js';
import type { RequestOptions } from '../retry/attempts.js';
import type { Namespace } from './namespace.js';
import type { Range } from './ranges.js';
import { encodeRange, type RangeSettings } from './requests.js';
import { decodeRangeResult, type RangeResult } from './results.js';

/** Reads a range as `getAll` does, also during a drain. */
export async function readRange(
  { channel, namespace }: { readonly channel: Channel; readonly namespace: Namespace },
  range: Range,
  settings: RangeSettings,
  options: RequestOptions,
): Promise<RangeResult> {
  try {
    const response = await channel.unary(Method.KvRange, encodeRange(range, settings, namespace), options);
    return decodeRangeResult(response, namespace);
  } catch (error) {
    throw fromReadError(fromDecodeError(error));
  }
}

/** Reads one key of the store, without regard to a namespace. By default, rules and traces do not see the read. */
export async function readInternally(
  channel: Channel,
  key: Uint8Array,
  settings: RangeSettings,
  limits: RequestOptions,
): Promise<Message<'etcdserverpb.RangeResponse'>> {
  const options: RequestOptions = { isInternal: true, ...limits };
  return decode('etcdserverpb.RangeResponse', await channel.unary(Method.KvRange, encodeRange(key, settings), options));
}
