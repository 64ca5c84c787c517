/**
 * The logs. Only the main thread has pino; members send small records through their rings and format nothing.
 *
 *     a member's record (ring) --,
 *     the host's own record -----+--> pino: level, ts, msg and fields, named as in etcd --> each output, json or console
 *
 * If an output is too slow, records are buffered up to a limit. Later ones are dropped, counted and reported. A slow
 * output never blocks the main thread or a member.
 */

import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isatty } from 'node:tty';
import pino, { type Logger } from 'pino';
import { EMPTY_BYTES } from '../base/bytes.js';
import { invalidOption, StartError } from '../base/start-error.js';
import type { Timer } from '../runtime/clock.js';
import { usesColor } from '../runtime/color.js';
import { findErrorCode } from '../runtime/file-errors.js';
import { platform } from '../runtime/platform.js';
import { realClock } from '../runtime/real-clock.js';
import { sleepSync } from '../runtime/sleep-sync.js';
import { bundledPath } from './bundled.js';
import type { ApplicationLogger } from './config/application-objects.js';
import { nameOf } from './config/option-names.js';
import type { LogFormat, LogLevel } from './config/options.js';

export interface LogSettings {
  readonly level: LogLevel;
  /** Undefined: console for terminals, json for everything else. */
  readonly format: LogFormat | undefined;
  /** `default` (stderr), `stderr`, `stdout`, or paths of files to append to. */
  readonly outputs: readonly string[];
}

/** A record of a member: level, message and any other fields. */
export interface MemberRecord {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly msg: string;
  readonly [field: string]: unknown;
}

export interface Log {
  readonly logger: Logger;
  /** Sends all later records to the application's logger. Absent if the cluster cannot get one. */
  useLogger?(logger: ApplicationLogger, level: LogLevel | undefined): void;
  /** Returns the same log for one more owner. */
  share(): Log;
  /** Releases one owner. The last call flushes and closes the outputs. Later records are lost. */
  close(): void;
}

/** Maximum size of the records that are buffered for a slow output. */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;

/** Throws StartError if an output cannot be opened. */
export function openLog({ level, format, outputs }: LogSettings): Log {
  if (outputs.length > 1 && outputs.includes('default')) {
    throw invalidOption('multi logoutput for "default" is not supported yet; name stderr instead');
  }
  const targets: Target[] = [];
  try {
    for (const output of outputs) targets.push(new Target(output, format));
  } catch (error) {
    for (const target of targets) target.close();
    throw error;
  }
  const write = (line: string): void => {
    for (const target of targets) target.write(line);
  };
  let owners = 1;
  const log: Log = {
    logger: pino({ ...PINO_OPTIONS, level: pinoLevel(level) }, { write }),
    share: () => {
      owners += 1;
      return log;
    },
    close: () => {
      owners -= 1;
      if (owners === 0) for (const target of targets) target.close();
    },
  };
  return log;
}

/** Returns a function that writes text as the log does: a stalled terminal does not block the cluster. */
export function openStandardOutput(name: 'stdout' | 'stderr' = 'stdout'): (text: string) => void {
  // The format `json` passes text through unchanged.
  const target = new Target(name, 'json');
  return text => target.write(text);
}

/** Writes a record that a member has sent through its ring. */
export function logMemberRecord(logger: Logger, payload: Uint8Array): void {
  const { level, msg, ...fields } = JSON.parse(Buffer.from(payload).toString('utf8')) as MemberRecord;
  logger[level](fields, msg);
}

/** etcd's keys: `level` by name, `ts`, `msg`, `error` and `stacktrace`. */
const PINO_OPTIONS: pino.LoggerOptions = {
  base: null,
  timestamp: () => `,"ts":"${new Date(realClock.wallMs()).toISOString()}"`,
  formatters: {
    level: label => ({ level: label }),
    log: ({ err, ...fields }) => (err === undefined ? fields : { ...fields, ...errorFields(err) }),
  },
};

function errorFields(error: unknown): { error: string; stacktrace?: string | undefined } {
  // Not `instanceof` or `isNativeError`: one fails for errors of another realm, the other for those of a worker's exit.
  const { message = String(error), stack } = Object(error) as Partial<Error>;
  return { error: message, stacktrace: stack };
}

/** etcd has a level `panic`, which pino lacks. It becomes fatal. */
export function pinoLevel(level: LogLevel): pino.LevelWithSilent {
  return level === 'panic' ? 'fatal' : level;
}

/**
 * An output for log lines. Each line is written at once, so that a crash of the process loses none. Lines are buffered
 * while a pipe or terminal is full. pino's own destination writes in Node's thread pool, which loses lines at exit,
 * and it loops forever at exit if the disk is full.
 */
class Target {
  readonly #fd: number;
  readonly #isOwn: boolean;
  readonly #format: (line: string) => string;
  /** The remainder of a partial write. */
  #remainder: Uint8Array = EMPTY_BYTES;
  #buffered: string[] = [];
  #bufferedBytes = 0;
  #retryTimer: Timer | undefined;
  #dropped = 0;

  constructor(output: string, format: LogFormat | undefined) {
    const standard = STANDARD_OUTPUTS[output];
    this.#fd = standard === undefined ? openFile(output) : reopenNonBlocking(standard);
    this.#isOwn = this.#fd !== standard;
    const isTerminal = isatty(this.#fd);
    this.#format =
      (format ?? (isTerminal ? 'console' : 'json')) === 'json'
        ? identity
        : consoleFormat(usesColor(isTerminal, process.env));
    if (openTargets.size === 0) process.once('exit', flushAll);
    openTargets.add(this);
  }

  write(line: string): void {
    if (this.#bufferedBytes > BUFFERED_BYTES_MAX) {
      this.#dropped += 1;
      return;
    }
    const text = this.#format(line);
    this.#buffered.push(text);
    this.#bufferedBytes += text.length;
    if (this.#retryTimer === undefined) this.#write();
  }

  /** Writes all buffered records. Blocks for as long as the reader makes progress. */
  flush(): void {
    let left = Number.POSITIVE_INFINITY;
    for (let idleMs = 0; idleMs < FLUSH_TIMEOUT_MS && !this.#write(); idleMs += RETRY_MS) {
      const leftNow = this.#remainder.length + this.#bufferedBytes;
      if (leftNow < left) idleMs = 0;
      left = leftNow;
      sleepSync(RETRY_MS);
    }
    this.#retryTimer?.close();
  }

  close(): void {
    this.flush();
    openTargets.delete(this);
    if (openTargets.size === 0) process.off('exit', flushAll);
    if (this.#isOwn) closeSync(this.#fd);
  }

  /** Writes as much as the output accepts. Returns false if records remain buffered. */
  #write(): boolean {
    this.#retryTimer = undefined;
    let records = 0;
    try {
      while (this.#remainder.length > 0 || this.#buffered.length > 0) {
        if (this.#remainder.length === 0) {
          records = this.#buffered.length;
          this.#remainder = this.#take();
        }
        this.#remainder = this.#remainder.subarray(writeSync(this.#fd, this.#remainder));
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') {
        this.#retryTimer = realClock.setTimeout(() => this.#write(), RETRY_MS).unref();
        return false;
      }
      this.#remainder = EMPTY_BYTES;
      this.#dropped += records;
    }
    return true;
  }

  /** Removes and returns the buffered records, followed by a record that counts the dropped ones. */
  #take(): Uint8Array {
    if (this.#dropped > 0) {
      const notice = {
        level: 'warn',
        ts: new Date(realClock.wallMs()),
        msg: 'log records were dropped',
        dropped: this.#dropped,
      };
      this.#buffered.push(this.#format(`${JSON.stringify(notice)}\n`));
    }
    const text = this.#buffered.join('');
    this.#buffered = [];
    this.#bufferedBytes = 0;
    this.#dropped = 0;
    return Buffer.from(text);
  }
}

const RETRY_MS = 20;
/** How long an exiting process waits for a stalled reader. */
const FLUSH_TIMEOUT_MS = 3_000;

/** Outputs that may still have records to write. */
const openTargets = new Set<Target>();

function flushAll(): void {
  for (const target of openTargets) target.flush();
}

/**
 * Opens our pipe or terminal again in non-blocking mode. The mode belongs to the open file, which is shared with other
 * processes, so the given descriptor must not be changed. Files do not need this. A socket (of systemd or a parent in
 * Node) cannot be opened again; writing to it waits for its reader, as in etcd.
 */
function reopenNonBlocking(fd: number): number {
  if (!platform.hasProcFileSystem || fstatSync(fd).isFile()) return fd;
  try {
    const { O_WRONLY, O_APPEND, O_NONBLOCK, O_NOCTTY } = constants;
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY);
  } catch {
    return fd;
  }
}

const STANDARD_OUTPUTS: Readonly<Record<string, number>> = { default: 2, stderr: 2, stdout: 1 };

function openFile(path: string): number {
  if (path === 'systemd/journal') {
    throw invalidOption(`${nameOf('logOutputs')} systemd/journal is not supported; journald keeps what goes to stderr`);
  }
  try {
    return openSync(path, 'a');
  } catch (error) {
    const cause = `cannot open the log output ${path}: ${findErrorCode(error)}`;
    throw new StartError('KVORUM_FILE_ACCESS', `${cause}; name a writable file in ${nameOf('logOutputs')}`);
  }
}

function identity(line: string): string {
  return line;
}

/** Loads pino-pretty lazily. */
function consoleFormat(colorize: boolean): (line: string) => string {
  const pretty = createRequire(import.meta.url)(
    bundledPath('src/pino-pretty.bundle.js'),
  ) as typeof import('pino-pretty');
  const format = pretty.prettyFactory({
    colorize,
    timestampKey: 'ts',
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
  });
  return line => format(line) ?? line;
}
