/** Watches the async resources that a scenario creates: timers move to virtual time, and real I/O fails the run. */
import { type AsyncHook, AsyncResource, createHook } from 'node:async_hooks';
import { originRun, type RunContext, retainContexts } from './context.js';
import { REMEDY, realIoError } from './real-io.js';
import { ScenarioTimers } from './timers.js';

/** The types that involve no waiting for the machine, or whose use real-io.ts detects. */
const HARMLESS_TYPES = new Set(
  'PROMISE TickObject BLOBREADER DNSCHANNEL ELDHISTOGRAM MESSAGEPORT SIGINTWATCHDOG SIGNALWRAP ZLIB'.split(' '),
);

/** The jobs of node:crypto. Synchronous functions create them, too. */
const CRYPTO_TYPE = /^(?!HTTP).*REQUEST$/;

/** The name and the remedy of an operation, by the type of its resource. */
const OPERATIONS: readonly (readonly [RegExp, string, string])[] = [
  [/^(FS|FILEHANDLE|DIRHANDLE|STATWATCHER)/, 'file system access or import()', REMEDY.sync],
  [/^(GETADDRINFO|GETNAMEINFO|QUERY)/, 'a DNS lookup', REMEDY.client],
  [/^(TCP|TLS|HTTP|UDP|QUIC|PIPE)/, 'a socket', REMEDY.client],
  [/^PROCESS/, 'a child process', REMEDY.mock],
  [/^WORKER/, 'a worker thread', REMEDY.mock],
  [/^Timeout$/, 'a real timer', 'use world.sleep()'],
  [CRYPTO_TYPE, 'asynchronous crypto', REMEDY.sync],
];

let hasWarnedOfRandom = false;

/** The async resources of one run. */
export class ScenarioResources {
  readonly timers: ScenarioTimers;
  readonly #run: RunContext;
  readonly #hook: AsyncHook;
  /** Jobs to check later, because whether a job is asynchronous is only known after its creation. */
  readonly #cryptoJobs: { readonly job: object; readonly type: string; readonly error: Error }[] = [];

  constructor(run: RunContext) {
    this.#run = run;
    this.timers = new ScenarioTimers(run.time);
    this.#hook = createHook({ init: this.#onResource }).enable();
  }

  /** Fails the run if it has started an asynchronous job of node:crypto. To be called between two steps. */
  checkCryptoJobs(): void {
    if (this.#cryptoJobs.length === 0) return;
    for (const { job, type, error } of this.#cryptoJobs.splice(0)) {
      // In recent releases, the jobs of Web Crypto have no callback.
      if ('ondone' in job || error.stack?.includes('node:internal/crypto/webcrypto')) this.#run.fail(error);
      else if (type === 'RANDOMBYTESREQUEST') warnOfRealRandom(error);
    }
  }

  /**
   * Cancels the pending timers. With `mayResume`, real I/O is in flight and will resume the scenario. The
   * timers that it sets from then on do not keep the process alive.
   */
  close(mayResume: boolean): void {
    this.timers.close();
    if (mayResume) retainContexts();
    else this.#hook.disable();
  }

  readonly #onResource = (_id: number, type: string, _triggerId: number, resource: object): void => {
    if (HARMLESS_TYPES.has(type) || resource instanceof AsyncResource || originRun() !== this.#run) return;
    if (this.#run.hasEnded) {
      if (type === 'Timeout') (resource as NodeJS.Timeout).unref();
    } else if (type === 'Immediate') {
      this.timers.addImmediate(resource);
    } else if (type !== 'Timeout' || !this.timers.adoptTimeout(resource)) {
      const [, name = 'an asynchronous operation', remedy = REMEDY.mock] =
        OPERATIONS.find(([pattern]) => pattern.test(type)) ?? [];
      const error = realIoError(`${name} (${type})`, remedy, this.#onResource);
      if (CRYPTO_TYPE.test(type)) this.#cryptoJobs.push({ job: resource, type, error });
      else this.#run.fail(error);
    }
  };
}

/** Not a failure: the saved reference is usually in a package such as uuid, which the user cannot change. */
function warnOfRealRandom({ stack = '' }: Error): void {
  if (hasWarnedOfRandom) return;
  hasWarnedOfRandom = true;
  process.emitWarning(
    'a simulation drew real random bytes, so its seed may not reproduce it; call crypto.randomUUID() or ' +
      'crypto.randomBytes() on the module, not through a reference that was saved before simulate()',
    { code: 'KVORUM_SIMULATION_REAL_IO', detail: stack.slice(stack.indexOf('\n') + 1) },
  );
}
