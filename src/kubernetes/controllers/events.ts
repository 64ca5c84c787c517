/** Builds the Event objects that `kubectl describe pod` shows. */
import type { Pod } from './objects.js';

interface EventDetails {
  readonly source: { readonly component: string; readonly host?: string };
  readonly type?: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
  /** The container that the event is about, as in `spec.containers{web}`. */
  readonly fieldPath?: string;
}

/** Returns an Event object without its metadata, which the sender adds. */
export function createEvent(pod: Pod, now: string, details: EventDetails): object {
  const { source, type = 'Normal', reason, message, fieldPath } = details;
  const { name, namespace, uid, resourceVersion } = pod.metadata;
  return {
    involvedObject: { apiVersion: 'v1', kind: 'Pod', name, namespace, uid, resourceVersion, fieldPath },
    type,
    reason,
    message,
    source,
    reportingComponent: source.component,
    reportingInstance: source.host,
    firstTimestamp: now,
    lastTimestamp: now,
    count: 1,
  };
}
