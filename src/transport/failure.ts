/**
 * A failure in the form in which it passes between threads. An error would lose its class, its code and its cause on
 * the way, so the thread in which it occurs determines its kind.
 *
 * Invariant: code decides by `kind`. The message is only for the operator.
 */
import { findErrorCode, isNoSpaceError, isSyncUnsupported } from '../runtime/file-errors.js';

export type FailureKind =
  /** A member's files are damaged, so a restart would fail in the same way. */
  | 'damaged'
  /** The system does not let a member open its files, which may be intact. */
  | 'inaccessible'
  /** The disk or the user's disk quota is full. */
  | 'noSpace'
  /** The system lacks descriptors, memory or threads, which another process may free at any time. */
  | 'shortage'
  /** The file system has no fsync for a file or a directory. */
  | 'noSync'
  /** Any other error of a system call. */
  | 'system'
  | 'other';

export interface Failure {
  readonly kind: FailureKind;
  readonly message: string;
  /** The file or directory, if the system has named one. */
  readonly path?: string | undefined;
  /** The advice with which the message already ends, if any. */
  readonly remedy?: string | undefined;
  /** The stack trace in the thread that has failed. */
  readonly stack?: string | undefined;
}

/** The error that throws a {@link Failure} within one thread. */
export class FailureError extends Error implements Failure {
  readonly kind: FailureKind;
  readonly path: string | undefined;
  readonly remedy: string | undefined;

  constructor({ kind, message, path, remedy, stack }: Failure) {
    super(message);
    this.kind = kind;
    this.path = path;
    this.remedy = remedy;
    if (stack !== undefined) this.stack = stack;
  }
}

export const NO_SPACE_REMEDY = 'free some space there, or keep the data elsewhere';

/** Node's two texts for an error that libuv does not know. */
const UNKNOWN_ERROR = /UNKNOWN: unknown error|(Unknown system error -\d+): \1/;
const SHORTAGE_CODES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN', 'ERR_WORKER_INIT_FAILED'];

/** Returns `thrown` and the errors that have caused it, outermost first. */
export function listCauses(thrown: unknown): NodeJS.ErrnoException[] {
  const causes = new Set<NodeJS.ErrnoException>();
  // Under jest, Node's errors are no instances of the sandbox's Error.
  for (let error = thrown as Error; Object(error) === error && !causes.has(error); error = error.cause as Error) {
    causes.add(error);
  }
  return [...causes];
}

/**
 * Describes an error by its own message, and by the first kind, path and remedy among its causes. It knows the errors of
 * the system and of other threads. `classifyMemberError` in member/store/damage.ts also knows those of a member's storage.
 */
export function classifySystemError(thrown: unknown, findKind = findSystemKind): Failure {
  const causes = listCauses(thrown);
  const code = findErrorCode(causes.at(-1));
  return {
    kind: causes.map(findKind).find(kind => kind !== undefined) ?? 'other',
    message: (causes[0]?.message ?? String(thrown)).replace(UNKNOWN_ERROR, text => code ?? text),
    path: causes.find(({ path }) => typeof path === 'string')?.path,
    remedy: causes.map(error => Object(error).remedy).find(remedy => typeof remedy === 'string'),
    stack: causes[0]?.stack,
  };
}

/** Returns the kind of an error that comes from the system or from another thread, and undefined for any other. */
export function findSystemKind(error: NodeJS.ErrnoException): FailureKind | undefined {
  if (error instanceof FailureError) return error.kind;
  if (isNoSpaceError(error)) return 'noSpace';
  if (SHORTAGE_CODES.includes(error.code)) return 'shortage';
  if (isSyncUnsupported(error)) return 'noSync';
  return error.syscall === undefined ? undefined : 'system';
}

/** Describes a system error, such as EACCES, which says nothing about the content of a member's files. */
export function describeInaccessible({ code, syscall, path, message }: NodeJS.ErrnoException): Failure {
  const subject =
    path === undefined || syscall === undefined ? `its files: ${message}` : `${path}: ${code} in ${syscall}`;
  return { kind: 'inaccessible', message: `cannot access ${subject}`, path };
}

/** Returns whether the state of a member's files keeps it from starting, however often it is restarted. */
export function isFileFailure({ kind }: Failure): boolean {
  return kind === 'damaged' || kind === 'inaccessible';
}

/** Returns whether the machine has caused a failure by the lack of a resource, which says nothing about the member. */
export function isResourceFailure({ kind }: Failure): boolean {
  return kind === 'noSpace' || kind === 'shortage';
}

/** Returns a failure in a copy of a member's files as one in the original. */
export function relocateFailure({ kind, message, path, remedy }: Failure, copy: string, original: string): Failure {
  const relocate = (text: string): string => text.split(copy).join(original);
  return { kind, message: relocate(message), path: path && relocate(path), remedy };
}
