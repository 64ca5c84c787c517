/** The alarm calls. */
import { Method } from '../../wire/methods.js';
import { decode, encode, enums } from '../../wire/schema.js';
import { CALL_OPTIONS, checkOptions } from '../arguments.js';
import { call, encodeEmpty } from '../call.js';
import { type CallOptions, type Channel, clockOf } from '../channel.js';
import { withJson } from '../display.js';
import { Scope } from '../scope.js';

/** An alarm. While it is active, the cluster rejects writes (`NOSPACE`) or all reads and writes (`CORRUPT`). */
export interface Alarm {
  /** The id of the member that has raised the alarm. */
  readonly memberId: bigint;
  /** `NOSPACE` if the member has exceeded its storage quota, `CORRUPT` if its data differ from the other members'. */
  readonly type: 'NOSPACE' | 'CORRUPT';
}

const ALARM_TYPES = enums['etcdserverpb.AlarmType'];
const { DEACTIVATE } = enums['etcdserverpb.AlarmRequest.AlarmAction'];

export function listAlarms(channel: Channel, options: CallOptions | undefined): Promise<Alarm[]> {
  return call(channel, Method.Alarm, options, { encode: encodeEmpty, decode: decodeAlarms });
}

/** Clears all alarms, or `only` those of one type, and returns them. The protocol clears one at a time. */
export async function disarmAll(
  channel: Channel,
  options: CallOptions | undefined,
  only?: Alarm['type'],
): Promise<Alarm[]> {
  checkOptions(options, CALL_OPTIONS);
  const scope = new Scope(clockOf(channel), options);
  const limits = scope.toCallOptions();
  try {
    const cleared: Alarm[] = [];
    for (const { memberId, type } of await listAlarms(channel, limits)) {
      if (only !== undefined && type !== only) continue;
      const request = { action: DEACTIVATE, memberID: memberId, alarm: ALARM_TYPES[type] };
      cleared.push(
        ...decodeAlarms(await channel.unary(Method.Alarm, encode('etcdserverpb.AlarmRequest', request), limits)),
      );
    }
    return cleared;
  } finally {
    scope.end();
  }
}

function decodeAlarms(response: Uint8Array): Alarm[] {
  return decode('etcdserverpb.AlarmResponse', response).alarms.flatMap(({ memberID: memberId, alarm }) => {
    const type = (['NOSPACE', 'CORRUPT'] as const).find(name => ALARM_TYPES[name] === alarm);
    return type === undefined ? [] : [withJson({ memberId, type })];
  });
}
