/** The errors of the lab API, and the HTTP status of every other error. */
import type { KvorumError } from '../base/errors.js';
import { StartError } from '../base/start-error.js';
import { EtcdError, GrpcCode } from '../client/client.js';
import { EtcdErrorCode, etcdError } from '../wire/errors.js';

const MESSAGE_LENGTH_MAX = 1_000;

/** A rejected request: an HTTP status, a code for programs, and one line with the remedy. */
export class LabError extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(shorten(message));
    this.name = 'LabError';
    this.status = status;
    this.code = code;
  }
}

/** Returns a thrown value as the LabError that describes it to the client. */
export function toLabError(error: unknown): LabError {
  if (error instanceof LabError) return error;
  const { message } = error as Error;
  if (error instanceof EtcdError) return new LabError(...classifyEtcdError(error), message);
  const { code } = error as Partial<KvorumError>;
  if (code === 'KVORUM_INVALID_ARGUMENT' || code === 'KVORUM_INVALID_OPTION')
    return new LabError(400, 'value', message);
  if (code === 'KVORUM_INVALID_KEY_FILE' || code === 'KVORUM_KEY_FILE_TOO_LARGE')
    return new LabError(400, 'file', message);
  if (code === 'KVORUM_UNKNOWN_MEMBER') return new LabError(404, 'member', message);
  if (code === 'KVORUM_UNSUPPORTED_ON_ETCD') return new LabError(501, code, message);
  if (code === 'KVORUM_OUTCOME_UNKNOWN') return new LabError(504, 'outcome', message);
  return error instanceof StartError ? new LabError(409, 'state', message) : new LabError(500, 'internal', message);
}

function classifyEtcdError({ code, message }: EtcdError): readonly [status: number, code: string] {
  const is = (known: EtcdErrorCode): boolean => message === etcdError(known).message;
  // A signed token is outdated after every change of a user or role, and only a new login helps.
  const needsLogIn = is(EtcdErrorCode.UserEmpty) || is(EtcdErrorCode.AuthOldRevision);
  if (code === GrpcCode.Unauthenticated || needsLogIn) return [401, 'login'];
  if (code === GrpcCode.PermissionDenied) return [403, 'permission'];
  if (code === GrpcCode.NotFound) return [404, is(EtcdErrorCode.MemberNotFound) ? 'member' : 'lease'];
  return code === GrpcCode.InvalidArgument || is(EtcdErrorCode.BadLeaderTransferee) ? [400, 'value'] : [503, 'etcd'];
}

/** A message may quote the request. Its middle is dropped, because the remedy is at the end. */
function shorten(message: string): string {
  if (message.length <= MESSAGE_LENGTH_MAX) return message;
  return `${message.slice(0, MESSAGE_LENGTH_MAX / 2)}…${message.slice(1 - MESSAGE_LENGTH_MAX / 2)}`;
}
