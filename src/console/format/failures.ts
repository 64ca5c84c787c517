/** Classifies a failed request of the Keys view by its HTTP status and the lab's error code. */

/** The error response to a request. The status is 0 without a response. The JSON gateway's errors have no code. */
interface Failure {
  readonly status: number;
  readonly code: string | undefined;
}

/** The statuses with which the JSON gateway rejects a request before it is applied. */
const REJECTIONS = [400, 401, 403, 404];

/** Returns what a failure means for a write. Only with `unknown` may the write have been applied. */
export function classifyFailure({ status, code }: Failure): 'refused' | 'conflict' | 'unknown' {
  if (code === 'plan') return 'conflict';
  if (code === 'partial' || code === 'internal') return 'unknown';
  return code !== undefined || REJECTIONS.includes(status) ? 'refused' : 'unknown';
}

/** Returns whether the cause of a failure is the state of the server, so that the same request may succeed later. */
export const isTransient = ({ status }: Failure): boolean => status === 0 || status === 429 || status >= 500;
