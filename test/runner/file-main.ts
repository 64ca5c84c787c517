/**
 * The entry of a test file's process: `file-main.js EVENT_LOG FILE`. It records which test is running, and loads the
 * file. On SIGUSR2, it reports its threads and handles, and exits.
 */
import { beforeEach, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { describeThisProcess, measureCpuMs } from './diagnostics.js';
import { openEventLog, writeEvent } from './events.js';

// The file and its children see the command line of `node FILE`.
const [, eventLog] = process.argv.splice(1, 2);
process.execArgv = process.execArgv.filter(flag => !flag.startsWith('--test-reporter'));

openEventLog(eventLog as string);
// The reporter gets its events too late for a test that blocks the thread.
beforeEach(t => {
  const { name, signal } = t as TestContext;
  writeEvent({ type: 'start', name });
  // The signal is aborted after the test's last hook.
  signal.addEventListener('abort', () => writeEvent({ type: 'end', name }), { once: true });
});
process.once('exit', () => writeEvent({ type: 'exit', cpuMs: measureCpuMs() }));

process.once('SIGUSR2', () => {
  writeEvent({ type: 'hang', text: describeThisProcess() });
  process.exit(1);
});

await import(pathToFileURL(process.argv[1] as string).href);
