/**
 * The log of a cluster that has the option `logger`, or may get it from a later call with `reuse`.
 *
 * Invariants: the application's logger is neither changed nor closed, because the cluster uses only children of it.
 * No error of that logger reaches the cluster, which logs in the middle of its steps.
 */
import type { Logger } from 'pino';
import type { ApplicationLogger } from './config/application-objects.js';
import type { LogLevel } from './config/options.js';
import { type Log, type LogSettings, openLog, pinoLevel } from './logger.js';

export interface ApplicationLogSettings {
  readonly logger: ApplicationLogger;
  /** Undefined: the level of `logger`. */
  readonly level: LogLevel | undefined;
}

type OnError = (error: unknown) => void;

const LOG_METHODS: readonly PropertyKey[] = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'];

export class ApplicationLog implements Log {
  /** It and its children always write to the latest logger. */
  readonly logger: Logger;
  /** The outputs of a cluster that has started without a logger. */
  readonly #ownLog: Log | undefined;
  #given: ApplicationLogger | undefined;
  #current!: Logger;
  #hasWarned = false;

  /** Throws StartError if an output cannot be opened. */
  constructor(settings: ApplicationLogSettings | LogSettings) {
    if ('logger' in settings) {
      this.useLogger(settings.logger, settings.level);
    } else {
      this.#ownLog = openLog(settings);
      this.#current = this.#ownLog.logger;
    }
    this.logger = createView(() => this.#current, this.#warnOnce);
  }

  useLogger(logger: ApplicationLogger, level: LogLevel | undefined): void {
    if (logger === this.#given) return;
    this.#given = logger;
    this.#current = createChild(logger as Logger, [{}, level && { level: pinoLevel(level) }], this.#warnOnce);
  }

  share(): Log {
    this.#ownLog?.share();
    return this;
  }

  close(): void {
    this.#ownLog?.close();
  }

  readonly #warnOnce: OnError = error => {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { message = 'no message' } = Object(error) as Partial<Error>;
    const text = `kvorum drops the records for which its logger throws (${message}); fix the logger`;
    process.emitWarning(text, { code: 'KVORUM_LOGGER_FAILED' });
  };
}

type ChildArguments = [bindings: object, options?: { level?: string } | undefined];

/** Returns `parent` itself if it cannot create the child. */
function createChild(parent: Logger, args: ChildArguments, onError: OnError): Logger {
  try {
    const child = (Reflect.apply(parent.child, parent, args) as Logger | undefined) ?? parent;
    // pino 10 skips a level that the parent has at present, so the child would follow the parent's changes.
    const level = args[1]?.level;
    if (level !== undefined && child !== parent) child.level = level;
    return child;
  } catch (error) {
    onError(error);
    return parent;
  }
}

/** Returns a view of the logger that `find` returns. It passes its errors, and those of its children, to `onError`. */
function createView(find: () => Logger, onError: OnError): Logger {
  const log = (name: PropertyKey, args: unknown[]): void => {
    try {
      const logger = find();
      Reflect.apply(Reflect.get(logger, name), logger, args);
    } catch (error) {
      onError(error);
    }
  };
  // A child notices a new parent when it is used, so the parent needs no list of its children.
  const viewChild = (...args: ChildArguments): Logger => {
    let latest: { readonly parent: Logger; readonly child: Logger } | undefined;
    return createView(() => {
      const parent = find();
      if (latest?.parent !== parent) latest = { parent, child: createChild(parent, args, onError) };
      return latest.child;
    }, onError);
  };
  // pino replaces a logger's methods when its level changes, so wrappers that are assigned to it would not last.
  return new Proxy(find(), {
    get: (_, name) => {
      if (LOG_METHODS.includes(name)) return (...args: unknown[]) => log(name, args);
      return name === 'child' ? viewChild : Reflect.get(find(), name);
    },
    set: (_, name, value) => Reflect.set(find(), name, value),
  });
}
