/** The reads that the client makes for itself, which the rules and traces of a cluster do not see. */
import { Method } from '../../wire/methods.js';
import { decode, type Message } from '../../wire/schema.js';
import type { CallOptions, Channel } from '../channel.js';
import type { RequestOptions } from '../retry/attempts.js';
import { encodeRange, type RangeSettings } from './requests.js';

/** Reads one key of the store, without regard to a namespace. */
export async function readInternally(
  channel: Channel,
  key: Uint8Array,
  settings: RangeSettings,
  limits: CallOptions,
): Promise<Message<'etcdserverpb.RangeResponse'>> {
  const options: RequestOptions = { ...limits, isInternal: true };
  return decode('etcdserverpb.RangeResponse', await channel.unary(Method.KvRange, encodeRange(key, settings), options));
}
