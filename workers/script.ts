/** Entry point of the process that runs a script of `kvorum bench --script`. See src/load/script/runner.ts. */
import * as Comlink from 'comlink';
import { toEndpoint } from '../src/load/script/ipc-endpoint.js';
import { ScriptRunner } from '../src/load/script/runner.js';

// A write to a full pipe must wait for the reader. By default, Node.js queues it without a limit.
for (const output of [process.stdout, process.stderr]) {
  (output as { _handle?: { setBlocking(isBlocking: boolean): void } })._handle?.setBlocking(true);
}
Comlink.expose(new ScriptRunner(), toEndpoint(process));
