/** Records the lab's events and the console's own writes, for "Copy the test". */
import { signal } from '@preact/signals';
import type { LabEvents, StreamEvent } from '../../lab/responses.js';
import { type RecordedEvent, recordAction, recordState, type Write } from '../format/recording.js';
import { state } from './store.js';

/** Recorded actions and their outcomes, oldest first. */
export const recording = signal<readonly RecordedEvent[]>([]);

/** Appends a write of the console to the recording. */
export function recordWrite(write: Pick<Write, 'key' | 'value' | 'isPrefix'>): void {
  if (state.value === null) return;
  recording.value = [...recording.value, { kind: 'write', at: Date.now(), before: state.value, ...write }];
}

/** Appends an event to the recording. Call it before the event updates `state`. */
export function recordEvent(...[event, data]: StreamEvent<LabEvents>): void {
  const before = state.value;
  if (before === null) return;
  if (event === 'state') recording.value = recordState(recording.value, before, data, Date.now());
  if (event === 'lab') recording.value = recordAction(recording.value, data, before, data.at ?? Date.now());
}
