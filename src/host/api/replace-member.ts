/** kvorumpb.Cluster/MemberReplace, for `kvorum member replace --endpoints`. With auth on, it needs the root role. */
import { EtcdError } from '../../client/channel.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { type CallContext, callMember } from '../member/call.js';
import type { MemberPort } from '../member/port.js';

/** Rebuilds the member with this name or id, and returns the path of its previous files. */
export type ReplaceMember = (member: string) => Promise<string | undefined>;

/** Returns the encoded response. Rejects with EtcdError. */
export async function replaceMemberCall(
  replace: ReplaceMember,
  port: MemberPort,
  request: Uint8Array,
  context: CallContext,
): Promise<Uint8Array> {
  // Only members check permissions, and only root may list the users.
  await callMember(port, Method.UserList, new Uint8Array(), {}, context);
  try {
    const { member } = decode('kvorumpb.MemberReplaceRequest', Buffer.from(request));
    return encode('kvorumpb.MemberReplaceResponse', { previous_files: (await replace(member)) ?? '' });
  } catch (error) {
    throw error instanceof EtcdError ? error : new EtcdError(GrpcCode.Aborted, (error as Error).message);
  }
}
