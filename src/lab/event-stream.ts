/** Writes and reads server-sent events. `EventSource` cannot send a token. */
import { escapeJson } from '../base/escape.js';
import type { StreamEvent } from './responses.js';

export function formatEvent(event: string, data: unknown): string {
  return `event: ${event}\ndata: ${escapeJson(JSON.stringify(data))}\n\n`;
}

/** Parses the texts between the empty lines of a stream, and skips those that are not events. */
export function parseEvents<Events>(blocks: readonly string[]): StreamEvent<Events>[] {
  return blocks.flatMap(block => {
    const [, event, data] = /^event: (.*)\ndata: (.*)$/s.exec(block) ?? [];
    return data === undefined ? [] : [[event, JSON.parse(data)] as unknown as StreamEvent<Events>];
  });
}

/** Yields the events of each chunk of `body`, and cancels it when the iteration ends. */
export async function* readEvents<Events>(body: ReadableStream<Uint8Array>): AsyncGenerator<StreamEvent<Events>[]> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = '';
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const blocks = (rest + decoder.decode(chunk.value, { stream: true })).split('\n\n');
      rest = blocks.pop() as string;
      yield parseEvents<Events>(blocks);
    }
  } finally {
    reader.cancel().catch(() => undefined);
  }
}
