/**
 * A workload of users whose permissions change while they work. Each user sends requests in a loop with its current
 * token, and every outcome is checked against the oracle (permission-oracle.ts). Every write has a unique key, so the
 * final content of the store shows which writes took effect.
 */
import type { Prng } from '../../src/base/prng.js';
import { ask, calls } from '../support/calls.js';
import type { Outcome } from '../support/differential.js';
import { GrpcClient, type GrpcStream } from '../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { eventuallyResolves, withDeadline } from '../support/wait.js';
import type { PermissionOracle, Span } from './permission-oracle.js';

export const passwordOf = (user: string, version: number) => `${user} ${version}`;
/** The user whose password changes. */
export const PASSWORD_USER = 'changing';

const PERMISSION_DENIED = 7;
const AUTH_ERROR_CODES = [PERMISSION_DENIED, 3, 16];
const OLD_REVISION = 'etcdserver: revision of auth store is old';
const UNKNOWN_OUTCOME: Outcome = { status: -1, text: 'no response', response: undefined };

interface Token {
  readonly text: string;
  readonly issued: Span;
}

/** The state that all users of a workload share. */
export class Workload {
  readonly oracle: PermissionOracle;
  readonly prng: Prng;
  readonly endpoints: readonly string[];
  readonly violations: string[] = [];
  /** Whether each key must be in the store at the end. Undefined if the outcome of its write is unknown. */
  readonly keys = new Map<string, boolean | undefined>();
  /** When each `news/` key was written. */
  readonly news = new Map<string, Span>();
  /** The number of responses with each status. */
  readonly responses = new Map<number, number>();
  stopped = false;
  #completed = 0;
  #waiting: { readonly at: number; readonly resolve: () => void }[] = [];

  constructor(oracle: PermissionOracle, prng: Prng, endpoints: readonly string[]) {
    this.oracle = oracle;
    this.prng = prng;
    this.endpoints = endpoints;
  }

  /** Resolves when `count` more calls have completed. */
  waitForCalls(count: number): Promise<void> {
    const at = this.#completed + count;
    const completed = new Promise<void>(resolve => this.#waiting.push({ at, resolve }));
    return withDeadline(completed, () => `${at} calls, of which ${this.#completed} have completed`);
  }

  recordOutcome({ status }: Outcome): void {
    this.#completed++;
    this.responses.set(status, (this.responses.get(status) ?? 0) + 1);
    const due = this.#waiting.filter(({ at }) => at <= this.#completed);
    this.#waiting = this.#waiting.filter(one => !due.includes(one));
    for (const { resolve } of due) resolve();
  }

  /** Stops the workload. No more calls are started. */
  stop(): void {
    this.stopped = true;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
  }
}

/** A client with a token and a connection to a random member. It reconnects when the connection fails. */
export class Principal {
  readonly workload: Workload;
  readonly user: string;
  token: Token | undefined;
  #client: GrpcClient | undefined;
  /** The connection's member has applied every change that was acknowledged before this tick. */
  #caughtUpAt = 0;

  constructor(workload: Workload, user: string) {
    this.workload = workload;
    this.user = user;
  }

  async connection(): Promise<GrpcClient> {
    const { endpoints, prng } = this.workload;
    // The chosen member may be down.
    this.#client ??= await eventuallyResolves(() => GrpcClient.connect(endpoints[prng.nextBelow(endpoints.length)]!));
    return this.#client;
  }

  /** Opens a streaming call. */
  async open(path: string, metadata: Record<string, string>): Promise<GrpcStream> {
    return await eventuallyResolves(async () => {
      try {
        return (await this.connection()).stream(path, { metadata });
      } catch (error) {
        // The member went down after the connection was made.
        this.close();
        throw error;
      }
    });
  }

  /** Makes a call. If the connection fails, the outcome is unknown. */
  async send(name: Parameters<typeof ask>[1], request: Message, token = this.token?.text): Promise<[Outcome, Span]> {
    const client = await this.connection();
    const start = this.workload.oracle.tick();
    const outcome = await ask(client, name, request, token).catch(() => UNKNOWN_OUTCOME);
    const end = outcome.status === UNKNOWN_OUTCOME.status ? Infinity : this.workload.oracle.tick();
    if (outcome.status === UNKNOWN_OUTCOME.status || outcome.status === 14) this.close();
    this.workload.recordOutcome(outcome);
    return [outcome, { start, end }];
  }

  /** Tries to log in. Records a violation if a password succeeds that was invalid during the entire attempt. */
  async login(version: number): Promise<void> {
    const [outcome, span] = await this.send(
      'Authenticate',
      { name: this.user, password: passwordOf(this.user, version) },
      '',
    );
    this.token = undefined;
    if (outcome.status !== 0) return;
    const versions = this.workload.oracle.possibleStates(span).map(({ password }) => password);
    if (this.user === PASSWORD_USER && !versions.includes(version)) {
      this.workload.violations.push(`a login with password ${version} succeeded, but the valid ones were ${versions}`);
    }
    this.token = { text: String(outcome.response?.token), issued: span };
  }

  close(): void {
    this.#client?.close();
    this.#client = undefined;
    this.#caughtUpAt = 0;
  }

  /** Checks an outcome against the oracle. Returns whether the call was served, or undefined if that is unknown. */
  checkOutcome(what: string, outcome: Outcome, span: Span, token: Token | undefined): boolean | undefined {
    const { oracle, violations } = this.workload;
    if (![0, ...AUTH_ERROR_CODES].includes(outcome.status)) return undefined;
    const states = oracle.possibleStates(span);
    const isInvalidated = token !== undefined && oracle.isInvalidated(this.user, token.issued, span);
    const isAllowed = (state: (typeof states)[number]) =>
      !state.enabled || (token !== undefined && !isInvalidated && state.allowed.has(this.user));
    const message = `${this.user}: ${what} from ${span.start} to ${span.end}`;
    const served = outcome.status === 0;
    if (served && !states.some(isAllowed))
      violations.push(`${message} was served${isInvalidated ? ' with an invalidated token' : ''}`);
    // A restarted member may not know a token. But a user with the permission must never get "permission denied".
    const isTokenValid = token === undefined || oracle.isValid(this.user, token.issued, span);
    // As in etcd, a call gets the auth revision of its member, which may not have applied an acknowledged change yet.
    const racedWithChange =
      outcome.text === OLD_REVISION && oracle.possibleStates({ ...span, start: this.#caughtUpAt }).length > 1;
    if (served) this.#caughtUpAt = span.start;
    if (!served && isTokenValid && !racedWithChange && outcome.status !== 16 && states.every(isAllowed)) {
      violations.push(`${message} was rejected: ${outcome.text}`);
    }
    return served;
  }
}

/** Half of the workers log in again only after this many rejections, so that invalidated tokens are used repeatedly. */
const REJECTIONS_BEFORE_LOGIN = 60;

/** Sends requests as `user` until the workload stops. */
export async function runWorker(workload: Workload, user: string, number: number): Promise<void> {
  const principal = new Principal(workload, user);
  let rejections = 0;
  for (let i = 0; !workload.stopped; i++) {
    if (
      rejections >= (number % 2 === 0 ? 1 : REJECTIONS_BEFORE_LOGIN) ||
      (principal.token === undefined && i % 3 === 0)
    ) {
      const version = workload.oracle.latest.password;
      await principal.login(user === PASSWORD_USER ? Math.max(0, version - workload.prng.nextBelow(2)) : 0);
      rejections = 0;
    }
    const token = principal.token;
    const key = `${user}/${number}/${i}`;
    const [what, name, request] = OPERATIONS[workload.prng.nextBelow(OPERATIONS.length)]!(key, user);
    const [outcome, span] = await principal.send(name, request);
    const served = principal.checkOutcome(what, outcome, span, token);
    // An invalid token never recovers, whereas a permission may be granted again for the same token.
    if (served === false) rejections += outcome.status === 16 ? REJECTIONS_BEFORE_LOGIN / 3 : 1;
    if (name !== 'Range') workload.keys.set(key, served);
  }
  principal.close();
}

type Operation = (key: string, user: string) => [string, 'Put' | 'Range' | 'Txn', Message];

const OPERATIONS: readonly Operation[] = [
  key => ['put', 'Put', { key: Buffer.from(key), value: Buffer.from('v') }],
  key => ['put in a transaction', 'Txn', { success: [{ request_put: { key: Buffer.from(key) } }] }],
  (_, user) => ['range', 'Range', { key: Buffer.from(`${user}/`), range_end: Buffer.from(`${user}0`), limit: 1n }],
];

/** Writes the `news/` keys that the watchers watch, until the workload stops. */
export async function publishNews(workload: Workload): Promise<void> {
  const principal = new Principal(workload, 'root');
  for (let i = 0; !workload.stopped; i++) {
    if (principal.token === undefined) await principal.login(0);
    const key = `news/${i}`;
    const span = { start: workload.oracle.tick(), end: Infinity };
    workload.news.set(key, span);
    const [outcome] = await principal.send('Put', { key: Buffer.from(key) });
    if (outcome.status === 0) workload.news.set(key, { ...span, end: workload.oracle.tick() });
    if (AUTH_ERROR_CODES.includes(outcome.status)) {
      workload.news.delete(key);
      principal.token = undefined;
    }
  }
  principal.close();
}

/**
 * Watches the `news/` keys until the workload has stopped and the server has canceled the watch, which it must do
 * because all watchers lose their permission at the end. A key that was written while the user could not read it must
 * not be delivered. Returns the number of events.
 */
export async function runWatcher(workload: Workload, user: string): Promise<number> {
  const principal = new Principal(workload, user);
  let seen = 0;
  for (let first = true; first || !workload.stopped; first = false) {
    if (user !== 'nobody') await principal.login(0);
    const { path } = calls.get('Watch')!;
    const metadata = principal.token === undefined ? {} : { token: principal.token.text };
    const stream = await principal.open(path, metadata);
    const range = { key: Buffer.from('news/'), range_end: Buffer.from('news0') };
    stream.send(encodeMessage('WatchRequest', { create_request: range }));
    seen += await checkEvents(workload, user, stream);
    if ((await Promise.race([stream.status, undefined]))?.grpcStatus === -1) principal.close();
    stream.cancel();
    workload.recordOutcome({ status: 0, text: '', response: undefined });
  }
  principal.close();
  return seen;
}

async function checkEvents(workload: Workload, user: string, stream: GrpcStream): Promise<number> {
  let seen = 0;
  for await (const bytes of stream) {
    const response = decodeMessage('WatchResponse', bytes);
    if (response.canceled === true) break;
    for (const { kv } of response.events as readonly Message[]) {
      const key = String((kv as Message).key);
      const span = workload.news.get(key) ?? { start: 0, end: Infinity };
      seen++;
      const states = workload.oracle.possibleStates(span);
      if (!states.some(({ enabled, allowed }) => !enabled || allowed.has(user))) {
        workload.violations.push(`${user} watched ${key}, written from ${span.start} to ${span.end}`);
      }
    }
  }
  return seen;
}
