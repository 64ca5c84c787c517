/**
 * The log of a cluster that has the option `logger`.
 *
 * Invariants: the application's logger is neither changed nor closed, because the cluster uses only children of it.
 * No error of that logger reaches the cluster, which logs in the middle of its steps.
 */
import type { Logger } from 'pino';
import type { ApplicationLogger } from './config/application-objects.js';
import type { LogLevel } from './config/options.js';
import { type Log, pinoLevel } from './logger.js';

export interface ApplicationLogSettings {
  readonly logger: ApplicationLogger;
  /** Undefined: the level of `logger`. */
  readonly level: LogLevel | undefined;
}

const LOG_METHODS: readonly PropertyKey[] = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'];

export function openApplicationLog({ logger, level }: ApplicationLogSettings): Log {
  let hasWarned = false;
  const warnOnce = (error: unknown): void => {
    if (hasWarned) return;
    hasWarned = true;
    const { message = 'no message' } = Object(error) as Partial<Error>;
    const text = `kvorum drops the records for which its logger throws (${message}); fix the logger`;
    process.emitWarning(text, { code: 'KVORUM_LOGGER_FAILED' });
  };
  const child = catchErrors(logger as Logger, warnOnce).child({}, level && { level: pinoLevel(level) });
  const log: Log = { logger: child, share: () => log, close: () => {} };
  return log;
}

/** Returns a view of `logger` that passes its errors, and those of its children, to `onError`. */
function catchErrors(logger: Logger, onError: (error: unknown) => void): Logger {
  const call = (name: PropertyKey, args: unknown[]): unknown => {
    try {
      return Reflect.apply(Reflect.get(logger, name), logger, args);
    } catch (error) {
      return void onError(error);
    }
  };
  // pino replaces a logger's methods when its level changes, so wrappers that are assigned to it would not last.
  return new Proxy(logger, {
    get: (_, name) => {
      if (LOG_METHODS.includes(name)) return (...args: unknown[]) => call(name, args);
      if (name !== 'child') return Reflect.get(logger, name);
      return (...args: unknown[]) => catchErrors((call(name, args) as Logger | undefined) ?? logger, onError);
    },
    set: (_, name, value) => Reflect.set(logger, name, value),
  });
}
