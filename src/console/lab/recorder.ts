/** Records the lab's events and the console's own writes, for "Copy the test". */
import { signal } from '@preact/signals';
import { hideKeys } from '../../lab/actions.js';
import type { LabEvents, StreamEvent } from '../../lab/responses.js';
import {
  appendGap,
  appendWrite,
  type RecordedEvent,
  recordAction,
  recordLostEvents,
  recordState,
  type Write,
} from '../format/recording.js';
import { session } from './session.js';
import { state } from './store.js';

/** Recorded actions and their outcomes, oldest first. */
export const recording = signal<readonly RecordedEvent[]>([]);

// The next session may not be permitted to see the keys and values, even if they are from before `auth enable`.
session.subscribe(() => {
  const before = recording.peek();
  recording.value = before
    .filter(({ kind }) => kind !== 'write')
    .map(event => (event.kind === 'action' ? { ...event, body: hideKeys(event.body) } : event));
  if (recording.peek().length < before.length) recordGap('the writes were removed when the login changed');
});

/** Appends a write of the console to the recording. `key` is undefined if it is not UTF-8. */
export function recordWrite(key: string | undefined, write: Pick<Write, 'value' | 'isPrefix'>): void {
  if (key === undefined) recordGap('a write to a key that is not UTF-8 is not recorded');
  else if (state.value !== null)
    recording.value = appendWrite(recording.value, { key, ...write }, state.value, Date.now());
}

/** Notes that the recording may lack a change. `reason` is a clause such as `the outcome of a write is unknown`. */
export function recordGap(reason: string): void {
  recording.value = appendGap(recording.value, reason, Date.now());
}

/** Like {@link recordGap}, for an interruption of the event stream. */
export function recordInterruption(reason: string): void {
  recording.value = recordLostEvents(recording.value, reason, Date.now());
}

/** Appends an event to the recording. Call it before the event updates `state`. */
export function recordEvent(...[event, data]: StreamEvent<LabEvents>): void {
  const before = state.value;
  if (before === null) return;
  if (event === 'dropped') recordInterruption('the page could not keep up with the events');
  if (event === 'state') recording.value = recordState(recording.value, before, data, Date.now());
  if (event === 'lab') recording.value = recordAction(recording.value, data, before, data.at ?? Date.now());
}
