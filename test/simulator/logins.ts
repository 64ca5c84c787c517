/**
 * A guest logs in and writes, while an administrator repeatedly revokes and grants its permission:
 *
 *     granted ── revoked ·········· every member denies the guest ·········· granted ── ...
 *
 * While a change is in flight, both outcomes are valid. An attempt that has failed may still be in a delayed message, and
 * take effect once, after later changes.
 */
import type { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import { decodeAuthenticated, decodePasswordInfo, encodeAuthenticate } from '../../src/transport/authentication.js';
import { encodeTokenPrincipal } from '../../src/transport/principal.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage, type Message } from '../support/messages.js';
import type { EventCounts } from '../support/required-events.js';
import type { Caller } from './caller.js';
import type { EventName } from './events.js';
import { Violation } from './history.js';

const KEY = Buffer.from('guest');
const PERMISSION = { permType: 2, key: KEY };
/** A member requires base64, and never compares passwords. */
const PASSWORD_HASH = Buffer.from('hash').toString('base64');

export class Logins {
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #prng: Prng;
  readonly #events: EventCounts<EventName>;
  #principal: Uint8Array | undefined;
  #logins = 0;
  /** The known state of the permission; undefined while a change is in flight. */
  #permission: { readonly isGranted: boolean; readonly isUnchanged: () => boolean } | undefined;
  /** The methods of the failed attempts that may still take effect. */
  readonly #failedAttempts: Method[] = [];
  #isOver = false;
  /** Whether users and roles are still being created. */
  isSettingUp = false;
  /** Whether every request of the administrator has succeeded. */
  isIdle = true;

  constructor(cluster: SimulatedCluster, caller: Caller, prng: Prng, events: EventCounts<EventName>) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#prng = prng;
    this.#events = events;
  }

  /** Creates the users and roles, and enables authentication. */
  begin(): void {
    const steps: [Method, string, Message][] = [
      [Method.UserAdd, 'AuthUserAddRequest', { name: 'root', hashedPassword: PASSWORD_HASH }],
      [Method.RoleAdd, 'AuthRoleAddRequest', { name: 'root' }],
      [Method.UserGrantRole, 'AuthUserGrantRoleRequest', { user: 'root', role: 'root' }],
      [Method.UserAdd, 'AuthUserAddRequest', { name: 'guest', hashedPassword: PASSWORD_HASH }],
      [Method.RoleAdd, 'AuthRoleAddRequest', { name: 'guests' }],
      [Method.UserGrantRole, 'AuthUserGrantRoleRequest', { user: 'guest', role: 'guests' }],
      [Method.AuthEnable, 'AuthEnableRequest', {}],
    ];
    this.isSettingUp = true;
    const next = (): void => {
      const step = steps.shift();
      if (step === undefined) {
        this.isSettingUp = false;
        this.#change(true);
        this.#write();
      } else {
        this.#sendUntilDone(step[0], encodeMessage(step[1], step[2]), next);
      }
    };
    next();
  }

  end(): void {
    this.#isOver = true;
  }

  /** Retries until the request succeeds, or fails with an error that shows that an earlier attempt did. */
  #sendUntilDone(method: Method, request: Uint8Array, done: () => void): void {
    const { up, time } = this.#cluster;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    this.isIdle = false;
    const retry = (): void => void time.after(200, () => this.#sendUntilDone(method, request, done));
    if (member === undefined) {
      retry();
      return;
    }
    const isOutcomeKnown = (code: number): boolean =>
      code === EtcdErrorCode.UserAlreadyExist ||
      code === EtcdErrorCode.RoleAlreadyExist ||
      code === EtcdErrorCode.PermissionNotGranted;
    const onResponse = (): void => {
      this.isIdle = true;
      done();
    };
    const onError = (code: number): void => {
      this.#cluster.log(`the administrator's call of method ${method} failed: error ${code}`);
      if (isOutcomeKnown(code)) {
        onResponse();
        return;
      }
      this.#failedAttempts.push(method);
      retry();
    };
    this.#caller.send(member, method, request, { onResponse, onError });
  }

  #change(isGranted: boolean): void {
    if (this.#isOver) return;
    const { time } = this.#cluster;
    this.#permission = undefined;
    // A restore also changes the permission.
    const isUnchanged = this.#caller.timeline.mark();
    const changed = (): void => {
      this.#permission = { isGranted, isUnchanged };
      time.after(this.#prng.nextBelow(2_000), () => this.#change(!isGranted));
    };
    if (isGranted) {
      const request = encodeMessage('AuthRoleGrantPermissionRequest', { name: 'guests', perm: PERMISSION });
      this.#sendUntilDone(Method.RoleGrantPermission, request, changed);
    } else {
      const request = encodeMessage('AuthRoleRevokePermissionRequest', { role: 'guests', key: KEY });
      this.#sendUntilDone(Method.RoleRevokePermission, request, changed);
    }
  }

  #write(): void {
    if (this.#isOver) return;
    const { up, time } = this.#cluster;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    const retry = (): void => void time.after(this.#prng.nextBelow(200), () => this.#write());
    if (member === undefined) {
      retry();
      return;
    }
    if (this.#principal === undefined) {
      this.#logIn(retry);
      return;
    }
    const permission = this.#permission;
    /** Checks the outcome, unless the permission changed while the request was in flight. */
    const check = (wasAllowed: boolean): void => {
      if (permission?.isUnchanged() !== true || permission !== this.#permission) return;
      if (permission.isGranted !== wasAllowed) {
        if (this.#takeLateAttempt(wasAllowed ? Method.RoleGrantPermission : Method.RoleRevokePermission)) return;
        const what = wasAllowed ? 'can write without permission' : 'is denied despite its permission';
        throw new Violation('logins', `the guest ${what}, at ${member.identity.name}`);
      }
      this.#events.count(wasAllowed ? 'writes allowed after a grant' : 'writes denied after a revocation');
    };
    const onResponse = (): void => {
      check(true);
      retry();
    };
    const onError = (code: number): void => {
      if (code === EtcdErrorCode.PermissionDenied) check(false);
      if (code === EtcdErrorCode.InvalidAuthToken) {
        this.#events.count('tokens rejected');
        this.#principal = undefined;
      }
      retry();
    };
    const request = { key: KEY, value: Buffer.from(`${time.nowMs}`) };
    this.#caller.call(member, 'Put', request, { onResponse, onError }, this.#principal);
  }

  /** Returns whether a failed attempt of `method` explains the permission, which is then unknown until the next change. */
  #takeLateAttempt(method: Method): boolean {
    const at = this.#failedAttempts.indexOf(method);
    if (at === -1) return false;
    this.#failedAttempts.splice(at, 1);
    this.#permission = undefined;
    return true;
  }

  /** Logs in as the host does after it has verified a password. */
  #logIn(done: () => void): void {
    const { up } = this.#cluster;
    const member = up[this.#prng.nextBelow(up.length)]!;
    const compared = (reply: Uint8Array): void => {
      const { revision } = decodePasswordInfo(reply);
      this.#logins += 1;
      const login = encodeAuthenticate(revision, 'guest', `${this.#logins}`.padStart(16, 'x'));
      const onResponse = (authenticated: Uint8Array): void => {
        this.#principal = encodeTokenPrincipal(decodeAuthenticated(authenticated).response.token);
        this.#events.count('logins');
        done();
      };
      this.#caller.send(member, Method.Authenticate, login, { onResponse, onError: done });
    };
    this.#caller.send(member, Method.AuthPassword, Buffer.from('guest'), { onResponse: compared, onError: done });
  }
}
