/**
 * The codes of the errors that kvorum itself raises. A code is stable across releases; a message is not.
 * docs/errors.md describes each one.
 */
import { brandError } from './error-brand.js';

/** Identifies the cause of an error that kvorum raises. Errors of the etcd API have a gRPC status code instead. */
export type KvorumErrorCode =
  // Arguments
  | 'KVORUM_INVALID_ARGUMENT'
  | 'KVORUM_INVALID_OPTION'
  // Startup
  | 'KVORUM_ADDRESS_IN_USE'
  | 'KVORUM_LISTEN_FAILED'
  | 'KVORUM_DATA_DIR_IN_USE'
  | 'KVORUM_DATA_DIR_LOST'
  | 'KVORUM_DATA_DIR_MISMATCH'
  | 'KVORUM_DATA_DIR_CORRUPT'
  | 'KVORUM_FILE_ACCESS'
  | 'KVORUM_NO_SPACE'
  | 'KVORUM_INVALID_CERTIFICATE'
  | 'KVORUM_UNSUPPORTED_ENVIRONMENT'
  | 'KVORUM_START_FAILED'
  // A running cluster
  | 'KVORUM_UNKNOWN_MEMBER'
  | 'KVORUM_MEMBER_EXISTS'
  | 'KVORUM_MEMBER_REMOVED'
  | 'KVORUM_MEMBER_DAMAGED'
  | 'KVORUM_MEMBER_NOT_RUNNING'
  | 'KVORUM_MEMBER_UNRESPONSIVE'
  | 'KVORUM_NO_LEADER'
  | 'KVORUM_OUTCOME_UNKNOWN'
  | 'KVORUM_CLUSTER_CLOSED'
  | 'KVORUM_PROXY_CLOSED'
  | 'KVORUM_UNKNOWN_PROXY'
  | 'KVORUM_RULE_ENDED'
  | 'KVORUM_INCIDENT_IMPOSSIBLE'
  | 'KVORUM_LEASE_UNDECIDED'
  | 'KVORUM_CHECKPOINT_RELEASED'
  | 'KVORUM_MEMBERSHIP_CHANGED'
  | 'KVORUM_FORK_FAILED'
  | 'KVORUM_SNAPSHOT_FAILED'
  | 'KVORUM_SNAPSHOT_INCOMPLETE'
  // The client
  | 'KVORUM_INVALID_UTF8'
  // Key files
  | 'KVORUM_INVALID_KEY_FILE'
  | 'KVORUM_KEY_FILE_TOO_LARGE'
  // Fixtures
  | 'KVORUM_FIXTURE_UNAVAILABLE'
  | 'KVORUM_UNSUPPORTED_RUNNER'
  | 'KVORUM_MEMBERS_DIVERGED'
  | 'KVORUM_RULE_NOT_FIRED'
  | 'KVORUM_UNSUPPORTED_ON_ETCD'
  // Kubernetes
  | 'KVORUM_INVALID_MANIFEST'
  | 'KVORUM_KUBERNETES_EXITED'
  | 'KVORUM_KUBERNETES_TIMEOUT'
  | 'KVORUM_KUBERNETES_BUSY'
  | 'KVORUM_KUBERNETES_RUNNING'
  | 'KVORUM_DOWNLOAD_FAILED'
  | 'KVORUM_CHECKSUM_MISMATCH'
  // The simulator
  | 'KVORUM_SIMULATION_IN_PROGRESS'
  | 'KVORUM_SIMULATION_TIMEOUT'
  | 'KVORUM_SIMULATION_REAL_IO'
  | 'KVORUM_SIMULATION_NO_FAULT'
  | 'KVORUM_SIMULATION_FAILED'
  // Commands
  | 'KVORUM_CLUSTER_NOT_RUNNING'
  | 'KVORUM_COMMAND_FAILED'
  | 'KVORUM_FILE_EXISTS'
  // A bug in kvorum
  | 'KVORUM_ASSERTION_FAILED';

/** A factor keeps the stack traces off in an application that has set the limit to 0. */
const STACK_LIMIT_FACTOR = 4;

/** An error that kvorum itself raises. The message is one line with the cause and the remedy. */
export class KvorumError extends Error {
  static {
    brandError(KvorumError, 'KvorumError');
  }

  override readonly name: string = 'KvorumError';
  /** The stable identifier of the cause. */
  readonly code: KvorumErrorCode;
  /**
   * The advice with which the message ends, if it was passed separately. Without one, a start adds general advice to an
   * error of the system.
   *
   * @internal
   */
  declare readonly remedy?: string;

  /**
   * @param code - The stable identifier of the cause.
   * @param message - The cause and the remedy.
   * @param options - The underlying error, if there is one.
   */
  constructor(code: KvorumErrorCode, message: string, options?: ErrorOptions);
  /**
   * Appends `options.remedy` to the message. Use this form if the cause may be an error of the system or of Node.js.
   *
   * @internal
   */
  constructor(code: KvorumErrorCode, problem: string, options: ErrorOptions & { readonly remedy: string });
  constructor(code: KvorumErrorCode, message: string, options?: ErrorOptions & { readonly remedy?: string }) {
    const remedy = options?.remedy;
    const restoreLimit = raiseStackLimit();
    super(remedy === undefined ? message : `${message}; ${remedy}`, options);
    restoreLimit();
    this.code = code;
    if (remedy !== undefined) this.remedy = remedy;
  }
}

/** Returns a TypeError with a code, as Node.js throws for an invalid argument. */
export function argumentError(
  code: 'KVORUM_INVALID_ARGUMENT' | 'KVORUM_INVALID_OPTION',
  message: string,
): TypeError & { readonly code: KvorumErrorCode } {
  const restoreLimit = raiseStackLimit();
  const error = new TypeError(message);
  restoreLimit();
  return Object.assign(error, { code });
}

/**
 * Lets the next stack trace reach the application, and returns the function that undoes this. The checks of an option
 * alone can take more than the ten frames that V8 records by default.
 */
function raiseStackLimit(): () => void {
  // The console's types do not declare the property.
  const stackTraceLimit: number = Reflect.get(Error, 'stackTraceLimit');
  // An assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', STACK_LIMIT_FACTOR * stackTraceLimit);
  return () => Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
}
