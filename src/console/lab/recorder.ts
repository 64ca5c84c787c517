/** Records the lab's events and the console's own writes, for "Copy the test". */
import { signal } from '@preact/signals';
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

let recordedUser: string | null = null;
// The writes have keys and values, which must leave the page with their user.
session.subscribe(({ user }) => {
  const others = recording.value.filter(({ kind }) => kind !== 'write');
  if (recordedUser !== null && user !== recordedUser && others.length < recording.value.length) {
    recording.value = others;
    recordGap('the writes of an ended login were removed');
  }
  recordedUser = user;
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
