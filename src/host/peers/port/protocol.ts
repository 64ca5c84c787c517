/**
 * The HTTP requests of the peer port, and the validation of what they carry.
 *
 *     GET /kvorum/peer, Upgrade: kvorum-peer     101 and then frames; 410 if the caller was removed; 412 with a reason
 *     GET /kvorum/members                        the member table, for a member without data
 *     GET /kvorum/bad-certificate                reports that the caller rejects the called member's certificate
 *
 * Every request and response names the sender's version of kvorum. The versions must be equal, because the messages of
 * the rings may change with any release. The paths, that header and the status 412 must therefore never change.
 */
import { KVORUM_VERSION } from '../../../base/version.js';
import { canonicalPeerUrls } from '../../../wire/peer-urls.js';
import type { Greeting, LocalMember, MemberTable } from './types.js';

export const PEER_PATH = '/kvorum/peer';
export const MEMBERS_PATH = '/kvorum/members';
export const BAD_CERTIFICATE_PATH = '/kvorum/bad-certificate';
export const UPGRADE_PROTOCOL = 'kvorum-peer';
export const VERSION_HEADER = 'kvorum-version';
export const GREETING_HEADER = 'kvorum-greeting';

export const Status = { ok: 200, notFound: 404, removed: 410, rejected: 412, unavailable: 503 } as const;

export const NO_MIXED_CLUSTERS = 'kvorum and etcd cannot be members of one cluster; move the data with a snapshot';

/** What etcd logs when a peer rejects its certificate. */
export const BAD_CERTIFICATE = 'remote error: tls: bad certificate';

/** Why a request is not served. The caller logs `reason`. */
export interface Rejection {
  readonly status: number;
  readonly reason: string;
}

const URLS_MAX = 16;
const TEXT_LENGTH_MAX = 1_024;

/** Returns the rejection of a caller with another version, or undefined. */
export function checkVersion(version: unknown): Rejection | undefined {
  if (version === KVORUM_VERSION) return undefined;
  const theirs = typeof version === 'string' ? `kvorum ${printable(version)}` : 'no version of kvorum';
  const remedy = 'stop all members and start them with the same version';
  return reject(`version mismatch: the caller has ${theirs}, the called member kvorum ${KVORUM_VERSION}; ${remedy}`);
}

/** Encodes a greeting as the value of a header. */
export function encodeGreeting(greeting: Greeting): string {
  return Buffer.from(JSON.stringify(greeting)).toString('base64');
}

/** Returns the greeting in a header if `local` accepts it, and otherwise the rejection. */
export function acceptGreeting(header: unknown, local: LocalMember): Greeting | Rejection {
  const fields = parseObject(Buffer.from(String(header), 'base64').toString());
  const { clusterId, from, to, peerUrls, origin } = fields;
  if (!isId(clusterId) || !isId(from) || !isId(to) || !areUrls(peerUrls) || !isText(origin)) {
    return reject('malformed greeting');
  }
  if (clusterId !== local.clusterId) {
    return reject(
      `cluster ID mismatch: the caller belongs to cluster ${clusterId}, the called member to ${local.clusterId}; ` +
        'start all members with the same --initial-cluster and --initial-cluster-token, and without old data',
    );
  }
  if (local.table().removed.includes(from)) {
    return { status: Status.removed, reason: `member ${from} has been permanently removed from the cluster` };
  }
  if (to !== local.id)
    return reject(`member ID mismatch: the called member is ${local.id}, not ${to}; check the peer URLs`);
  if (from === local.id) return reject(`the caller has the ID ${from} of the called member`);
  const greeting = { clusterId, from, to, peerUrls, origin, splitsDirections: fields.splitsDirections === true };
  const reason = local.checkGreeting(greeting);
  return reason === undefined ? greeting : reject(reason);
}

/** Parses the response to a query for the members. Returns undefined if it is malformed or contradicts itself. */
export function parseMemberTable(text: string): MemberTable | undefined {
  const { clusterId, membersIndex, members: listed, removed, origin } = parseObject(text);
  if (!isId(clusterId) || !isIndex(membersIndex) || !(origin === undefined || isText(origin))) return undefined;
  if (!Array.isArray(listed) || listed.length === 0 || !Array.isArray(removed) || !removed.every(isId))
    return undefined;
  const members = listed.flatMap(member => {
    const { id, name, peerUrls, isStarted } = (member ?? {}) as Record<string, unknown>;
    const isValid = isId(id) && isText(name) && areUrls(peerUrls) && typeof isStarted === 'boolean';
    return isValid ? [{ id, name, peerUrls, isStarted }] : [];
  });
  const ids = new Set(members.map(({ id }) => id));
  if (ids.size !== listed.length || removed.some(id => ids.has(id))) return undefined;
  return { clusterId, membersIndex, members, removed, ...(origin !== undefined && { origin }) };
}

/** Returns the version in etcd's response to /version, or undefined if `text` is something else. */
export function parseEtcdVersion(text: string): string | undefined {
  const { etcdserver } = parseObject(text);
  return isText(etcdserver) ? printable(etcdserver) : undefined;
}

/** Makes a peer's text fit for one line of the log. */
export function printable(text: string): string {
  return text
    .slice(0, TEXT_LENGTH_MAX)
    .replace(/\p{C}+/gu, ' ')
    .trim();
}

function reject(reason: string): Rejection {
  return { status: Status.rejected, reason };
}

/** Returns an empty object if `text` is not a JSON object. */
function parseObject(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && /^[1-9a-f][0-9a-f]{0,15}$/.test(value);
}

function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= TEXT_LENGTH_MAX;
}

function areUrls(value: unknown): value is string[] {
  return (
    Array.isArray(value) && value.length <= URLS_MAX && value.every(isText) && canonicalPeerUrls(value) !== undefined
  );
}
