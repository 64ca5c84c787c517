/**
 * Tells the leader which renewals wait at the members of this host (member/background/renewal-query.ts).
 *
 * The host responds after a whole iteration of its event loop, because the iteration in which a query arrives may have
 * polled the sockets before the application blocked the thread.
 */
import { decode, encode, type Message } from '../../wire/schema.js';
import type { MemberPort } from './port.js';

interface LocalMember {
  readonly position: number;
  readonly paused: boolean;
  readonly port: MemberPort;
}

/** Responds to the queries of the member at `port`. Of those that have piled up, only the last gets a response. */
export function serveRenewalQueries(port: MemberPort, listMembers: () => readonly LocalMember[]): void {
  const { clock } = port;
  const queries: (Message<'kvorumpb.RenewalQuery'> & { readonly queriedMs: number })[] = [];
  const respondToLast = (): void => {
    const { until_ms, positions, queriedMs } = queries.splice(0).at(-1)!;
    clock.setImmediate(() => {
      const members = listMembers().filter(({ position }) => positions.includes(position));
      port.reportRenewals(encodeRenewals(members, queriedMs, until_ms));
    });
  };
  port.onRenewalQuery = payload => {
    if (queries.length === 0) clock.setImmediate(respondToLast);
    queries.push({ ...decode('kvorumpb.RenewalQuery', payload), queriedMs: clock.nowMs() });
  };
}

/** Calls `respond` with the response to the query of a leader in another process. */
export function serveRemoteQuery(member: LocalMember, respond: (response: Uint8Array) => void): void {
  const { clock } = member.port;
  const queriedMs = clock.nowMs();
  clock.setImmediate(() => clock.setImmediate(() => respond(encodeRenewals([member], queriedMs, 0n))));
}

/** Encodes a kvorumpb.WaitingRenewals with the oldest renewal of each lease. */
function encodeRenewals(members: readonly LocalMember[], queriedMs: number, until_ms: bigint): Uint8Array {
  const agesMs = new Map<bigint, number>();
  const renewals = members.filter(({ paused }) => !paused).flatMap(({ port }) => port.renewals.list(queriedMs));
  for (const { leaseId, sentMs } of renewals) {
    if (leaseId !== undefined) agesMs.set(leaseId, Math.max(agesMs.get(leaseId) ?? 0, Math.ceil(queriedMs - sentMs)));
  }
  const ages_ms = [...agesMs.values()].map(BigInt);
  return encode('kvorumpb.WaitingRenewals', { until_ms, ids: [...agesMs.keys()], ages_ms });
}
