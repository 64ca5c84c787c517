/**
 * InternalRaftRequest, the data of a log entry, encoded exactly as in etcd.
 *
 *   [22 len PutRequest] a2 06 len { [08 id] [12 len username] [18 auth_revision] }      requests 3-11: before the header
 *   a2 06 len {...} [aa 51 len ClusterMemberAttrSetRequest]                             requests 1000 and up: after it
 *
 * Exactly one request field is set in addition to the header (field 100). The client's request bytes are copied once
 * and not decoded. A request id has 64 bits: a prefix of 16 bits, then a counter of 48. Both parts are numbers, so
 * the write path allocates no bigint.
 */
import { allocateAligned, copyBytes } from '../base/bytes.js';
import { ProtoReader, ProtoWriter, WireType } from '../base/proto.js';

/** Field numbers of the requests. */
export const InternalField = {
  Range: 3,
  Put: 4,
  DeleteRange: 5,
  Txn: 6,
  Compaction: 7,
  LeaseGrant: 8,
  LeaseRevoke: 9,
  Alarm: 10,
  LeaseCheckpoint: 11,
  AuthEnable: 1000,
  AuthDisable: 1011,
  Authenticate: 1012,
  AuthStatus: 1013,
  AuthUserAdd: 1100,
  AuthUserDelete: 1101,
  AuthUserGet: 1102,
  AuthUserChangePassword: 1103,
  AuthUserGrantRole: 1104,
  AuthUserRevokeRole: 1105,
  AuthUserList: 1106,
  AuthRoleList: 1107,
  AuthRoleAdd: 1200,
  AuthRoleDelete: 1201,
  AuthRoleGet: 1202,
  AuthRoleGrantPermission: 1203,
  AuthRoleRevokePermission: 1204,
  ClusterVersionSet: 1300,
  ClusterMemberAttrSet: 1301,
  DowngradeInfoSet: 1302,
  DowngradeVersionTest: 9900,
  /** kvorum's own: a HostRequest that creates, restores or releases a checkpoint. */
  Checkpoint: 9901,
} as const;
export type InternalField = (typeof InternalField)[keyof typeof InternalField];

/** Returns whether a request in the log can write keys. A transaction that only reads never enters the log. */
export function isKeyWrite(field: number): boolean {
  return field === InternalField.Put || field === InternalField.Txn || field === InternalField.DeleteRange;
}

/** The requester when auth is enabled: the token's user and auth revision. */
export interface RequestIdentity {
  readonly username: string;
  readonly authRevision: number;
}

/** A decoded log entry. The request's bytes are source[bodyStart, bodyEnd). */
export interface InternalRequest {
  /** The request field, usually an InternalField; 0 if none is set. Unknown numbers are preserved. */
  field: number;
  bodyStart: number;
  bodyEnd: number;
  /** Upper 16 bits of the request id. */
  idPrefix: number;
  /** Lower 48 bits of the request id. */
  idCounter: number;
  username: string;
  authRevision: number;
}

const HEADER_FIELD = 100;
const TWO_TO_32 = 4_294_967_296;

/**
 * Wraps a client's request bytes into an entry's data.
 *
 * `idPrefix` has 16 bits and `idCounter` 48. The caller owns the result, which is a view of a slab (see ProtoWriter).
 */
export function encodeInternalRequest(
  field: InternalField,
  body: Uint8Array,
  idPrefix: number,
  idCounter: number,
  identity?: RequestIdentity,
): Uint8Array {
  const writer = scratch.reset();
  if (field < HEADER_FIELD && body.length >= LARGE_BYTES_MIN) {
    writer.tag(field, WireType.Bytes);
    writer.varint(body.length);
    const bodyAt = writer.length;
    writeHeader(writer, idPrefix, idCounter, identity);
    return spliceBody(body, writer.view(), bodyAt);
  }
  if (field > HEADER_FIELD) writeHeader(writer, idPrefix, idCounter, identity);
  writer.messageField(field, body);
  if (field < HEADER_FIELD) writeHeader(writer, idPrefix, idCounter, identity);
  return writer.finish();
}

const scratch = new ProtoWriter();
/** A body of at least this size gets a dedicated, exactly sized buffer. */
const LARGE_BYTES_MIN = 16_384;

/** Returns a copy of `frame` with `body` inserted at `bodyAt`. */
function spliceBody(body: Uint8Array, frame: Uint8Array, bodyAt: number): Uint8Array {
  const result = allocateAligned(0, frame.length + body.length);
  result.set(frame.subarray(0, bodyAt));
  copyBytes(body, result, bodyAt);
  result.set(frame.subarray(bodyAt), bodyAt + body.length);
  return result;
}

function writeHeader(
  writer: ProtoWriter,
  idPrefix: number,
  idCounter: number,
  identity: RequestIdentity | undefined,
): void {
  const start = writer.open(HEADER_FIELD);
  if (idPrefix !== 0 || idCounter !== 0) {
    writer.tag(1, WireType.Varint);
    writer.varint64(idPrefix * 65_536 + Math.floor(idCounter / TWO_TO_32), idCounter >>> 0);
  }
  if (identity !== undefined) {
    writer.stringField(2, identity.username);
    writer.int64Field(3, identity.authRevision);
  }
  writer.close(start);
}

/** Creates a reusable target for decodeInternalRequest. */
export function newInternalRequest(): InternalRequest {
  return { field: 0, bodyStart: 0, bodyEnd: 0, idPrefix: 0, idCounter: 0, username: '', authRevision: 0 };
}

/**
 * Decodes an entry's header into `target` and locates its request without decoding it. Throws ProtoError.
 *
 * If several request fields are set, the last one wins. The id comes from the header, or from field 1 in the logs of
 * very old clusters.
 */
export function decodeInternalRequest(source: Uint8Array, target: InternalRequest): void {
  target.field = 0;
  target.bodyStart = 0;
  target.bodyEnd = 0;
  target.idPrefix = 0;
  target.idCounter = 0;
  target.username = '';
  target.authRevision = 0;
  const reader = new ProtoReader(source);
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === HEADER_FIELD * 8 + WireType.Bytes) {
      const outer = reader.enter();
      readHeader(reader, target);
      reader.leave(outer);
    } else if ((tag & 7) === WireType.Bytes) {
      const outer = reader.enter();
      target.field = tag >>> 3;
      target.bodyStart = reader.offset;
      target.bodyEnd = reader.skipRest();
      reader.leave(outer);
    } else if (tag === 0x08) {
      readId(reader, target);
    } else {
      reader.skip(tag);
    }
  }
}

function readHeader(reader: ProtoReader, target: InternalRequest): void {
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x08) readId(reader, target);
    else if (tag === 0x12) target.username = reader.string();
    else if (tag === 0x18) target.authRevision = reader.int64();
    else reader.skip(tag);
  }
}

function readId(reader: ProtoReader, target: InternalRequest): void {
  reader.varint();
  const high = reader.highHalf;
  target.idPrefix = high >>> 16;
  target.idCounter = (high & 0xffff) * TWO_TO_32 + reader.lowHalf;
}
