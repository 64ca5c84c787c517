/** Connects Comlink to the IPC channel between the command and the process of a script. */
import type { ChildProcess } from 'node:child_process';
import type { Endpoint } from 'comlink';

/** Returns the endpoint of one side. A message is dropped if the other process has exited. */
export function toEndpoint(side: ChildProcess | NodeJS.Process): Endpoint {
  const channel = side as ChildProcess;
  const events = new EventTarget();
  channel.on('message', data => events.dispatchEvent(new MessageEvent('message', { data })));
  return {
    postMessage: message => channel.send(message, () => {}),
    addEventListener: events.addEventListener.bind(events),
    removeEventListener: events.removeEventListener.bind(events),
  };
}
