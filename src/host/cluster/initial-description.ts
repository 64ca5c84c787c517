/** The description of the cluster that a start's options would create. */
import { bootstrapIds } from '../../transport/derived-ids.js';
import { idToHex } from '../../wire/ids.js';
import type { ClusterDescription } from '../data/description.js';
import type { ResolvedOptions } from '../resolve-options.js';

export { bootstrapIds };

/** Returns the description after every initial member has created its store. */
export function initialDescription({
  initialMembers,
  token,
}: ResolvedOptions): Omit<ClusterDescription, 'formatVersion'> {
  const { clusterId, memberIds } = bootstrapIds(
    initialMembers.map(({ peerUrls }) => peerUrls),
    token,
  );
  const members = initialMembers.map(({ name, peerUrls }, at) => ({
    id: idToHex(memberIds[at] as bigint),
    name,
    peerUrls,
  }));
  return { clusterId: idToHex(clusterId), token, members, complete: true };
}
