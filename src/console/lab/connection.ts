/**
 * Keeps the lab's event stream connected, and tells whether the displayed state is current.
 *
 * The lab sends an event every second. A frozen process keeps its connections open, so only the silence reveals it.
 */
import { signal } from '@preact/signals';
import type { LabEvents, StreamEvent } from '../../lab/responses.js';
import { ApiError, listen, token } from './api.js';
import { recordEvent, recordInterruption } from './recorder.js';
import { handleEvent, program } from './store.js';

/**
 * `reconnecting`: the connection was closed a moment ago, as by a restart. `stopped`: the server has not returned, or
 * cannot return. `silent`: no event arrives. `refused`: the token is wrong.
 */
export type Connection = 'connecting' | 'live' | 'reconnecting' | 'stopped' | 'silent' | 'refused';

export const connection = signal<Connection>('connecting');

/** Whether the page has been hidden for so long that it closes all its streams. */
export const isSuspended = signal(false);

const CHECK_INTERVAL_MS = 500;
/** Silence is counted in checks and not in time, so that a stall of the page itself does not count. */
const SILENT_CHECKS_MAX = 8;
/** A server that is away for this many checks is not merely restarting. */
const RESTART_CHECKS_MAX = 20;
const RETRY_MS = { first: 200, last: 2_000 } as const;
/**
 * How long a hidden page stays connected, so that it records the commands that the user types in a terminal. The lab
 * polls its state while it has a subscriber, which a forgotten tab should not cause.
 */
const HIDDEN_MINUTES_MAX = 15;

let stream: AbortController | undefined;
/** Whether events have arrived since the stream was last opened. */
let isReceiving = false;
let hiddenTimer: ReturnType<typeof setTimeout> | undefined;
let silentChecks = 0;

/** Follows the event stream until `aborted`, and reopens it with exponential backoff. */
async function follow(aborted: AbortSignal): Promise<void> {
  let retryMs: number = RETRY_MS.first;
  const onEvent = (...event: StreamEvent<LabEvents>): void => {
    retryMs = RETRY_MS.first;
    silentChecks = 0;
    isReceiving = true;
    recordEvent(...event);
    handleEvent(event[0], event[1]);
    connection.value = 'live';
  };
  while (!aborted.aborted) {
    const error = await listen<LabEvents>('/lab/events', onEvent, aborted).catch((reason: unknown) => reason);
    if (aborted.aborted) return;
    noteEnd('the connection to the server was lost');
    connection.value = classifyEnd(error);
    await new Promise(resolve => setTimeout(resolve, retryMs));
    if (connection.value !== 'reconnecting') retryMs = Math.min(2 * retryMs, RETRY_MS.last);
  }
}

function classifyEnd(error: unknown): Connection {
  if (error instanceof ApiError && error.status === 401) return 'refused';
  const mayRestart = program.value?.isEphemeral === false && connection.value !== 'stopped';
  return mayRestart ? 'reconnecting' : 'stopped';
}

/** Records one gap for the end of a stream, and none for the failed attempts to reopen it. */
function noteEnd(reason: string): void {
  if (isReceiving) recordInterruption(reason);
  isReceiving = false;
}

function disconnect(reason: string): void {
  stream?.abort();
  stream = undefined;
  noteEnd(reason);
}

function reconnect(): void {
  disconnect('the page reconnected');
  silentChecks = 0;
  stream = new AbortController();
  void follow(stream.signal);
}

function limitHiddenTime(): void {
  clearTimeout(hiddenTimer);
  isSuspended.value = false;
  if (!document.hidden) return;
  const reason = `the tab was hidden for more than ${HIDDEN_MINUTES_MAX} minutes`;
  hiddenTimer = setTimeout(() => {
    isSuspended.value = true;
    disconnect(reason);
  }, HIDDEN_MINUTES_MAX * 60_000);
}

setInterval(() => {
  if (stream === undefined || connection.value === 'stopped' || connection.value === 'refused') return;
  silentChecks += 1;
  if (connection.value !== 'reconnecting' && silentChecks >= SILENT_CHECKS_MAX) connection.value = 'silent';
  else if (silentChecks >= RESTART_CHECKS_MAX) connection.value = 'stopped';
}, CHECK_INTERVAL_MS);
document.addEventListener('visibilitychange', () => {
  limitHiddenTime();
  if (!document.hidden && !isReceiving) reconnect();
});
token.subscribe(() => {
  limitHiddenTime();
  reconnect();
});
