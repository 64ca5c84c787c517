/**
 * A guest who logs in and writes, and an administrator who takes the right to it away and gives it back:
 *
 *     granted ── revoked ·········· the guest is refused everywhere ·········· granted ── ...
 *
 * Between a question and its answer both is right.
 */
import type { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import { decodeAuthenticated, decodePasswordInfo, encodeAuthenticate } from '../../src/transport/authentication.js';
import { encodeTokenPrincipal } from '../../src/transport/principal.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage, type Message } from '../support/messages.js';
import type { Caller } from './caller.js';
import { Broken } from './history.js';

const key = Buffer.from('guest');
const permission = { permType: 2, key };

export class Logins {
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #prng: Prng;
  #principal: Uint8Array | undefined;
  #logins = 0;
  /** What holds for sure, and since when; undefined: it is being changed. */
  #right: { readonly isGranted: boolean; readonly isUnchanged: () => boolean } | undefined;
  #isOver = false;
  /** Whether users and roles are still being created. */
  isSettingUp = false;

  constructor(cluster: SimulatedCluster, caller: Caller, prng: Prng) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#prng = prng;
  }

  /** Users, roles, and auth is on. */
  begin(): void {
    const steps: [Method, string, Message][] = [
      [Method.UserAdd, 'AuthUserAddRequest', { name: 'root', hashedPassword: 'x' }],
      [Method.RoleAdd, 'AuthRoleAddRequest', { name: 'root' }],
      [Method.UserGrantRole, 'AuthUserGrantRoleRequest', { user: 'root', role: 'root' }],
      [Method.UserAdd, 'AuthUserAddRequest', { name: 'guest', hashedPassword: 'x' }],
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
        this.#insist(step[0], encodeMessage(step[1], step[2]), next);
      }
    };
    next();
  }

  end(): void {
    this.#isOver = true;
  }

  /** Again until there is an answer or a refusal, which says that it was done before. */
  #insist(method: Method, request: Uint8Array, done: () => void): void {
    const { up, time } = this.#cluster;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    const again = (): void => void time.after(200, () => this.#insist(method, request, done));
    if (member === undefined) {
      again();
      return;
    }
    const isOutcomeKnown = (code: number): boolean =>
      code === EtcdErrorCode.UserAlreadyExist ||
      code === EtcdErrorCode.RoleAlreadyExist ||
      code === EtcdErrorCode.PermissionNotGranted;
    const refused = (code: number): void => (isOutcomeKnown(code) ? done() : again());
    this.#caller.ask(member, method, request, { answered: done, refused });
  }

  #change(isGranted: boolean): void {
    if (this.#isOver) return;
    const { time } = this.#cluster;
    this.#right = undefined;
    // A restore also changes the permission.
    const isUnchanged = this.#caller.timeline.mark();
    const changed = (): void => {
      this.#right = { isGranted, isUnchanged };
      time.after(this.#prng.nextBelow(2_000), () => this.#change(!isGranted));
    };
    if (isGranted) {
      const request = encodeMessage('AuthRoleGrantPermissionRequest', { name: 'guests', perm: permission });
      this.#insist(Method.RoleGrantPermission, request, changed);
    } else {
      const request = encodeMessage('AuthRoleRevokePermissionRequest', { role: 'guests', key });
      this.#insist(Method.RoleRevokePermission, request, changed);
    }
  }

  #write(): void {
    if (this.#isOver) return;
    const { up, time } = this.#cluster;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    const again = (): void => void time.after(this.#prng.nextBelow(200), () => this.#write());
    if (member === undefined) {
      again();
      return;
    }
    if (this.#principal === undefined) {
      this.#logIn(again);
      return;
    }
    const right = this.#right;
    /** Nothing was changed between the question and its answer. */
    const judge = (isRight: boolean): void => {
      if (right?.isUnchanged() === true && right === this.#right && right.isGranted !== isRight) {
        const what = isRight ? 'may write without a right' : 'is refused with a right';
        throw new Broken('logins', `the guest ${what}, at ${member.identity.name}`);
      }
    };
    const answered = (): void => {
      judge(true);
      again();
    };
    const refused = (code: number): void => {
      if (code === EtcdErrorCode.PermissionDenied) judge(false);
      if (code === EtcdErrorCode.InvalidAuthToken) this.#principal = undefined;
      again();
    };
    const request = { key, value: Buffer.from(`${time.nowMs}`) };
    this.#caller.call(member, 'Put', request, { answered, refused }, this.#principal);
  }

  /** What the host does when a password was right. */
  #logIn(done: () => void): void {
    const { up } = this.#cluster;
    const member = up[this.#prng.nextBelow(up.length)]!;
    const compared = (reply: Uint8Array): void => {
      const { revision } = decodePasswordInfo(reply);
      this.#logins += 1;
      const login = encodeAuthenticate(revision, 'guest', `${this.#logins}`.padStart(16, 'x'));
      const answered = (authenticated: Uint8Array): void => {
        this.#principal = encodeTokenPrincipal(decodeAuthenticated(authenticated).response.token);
        done();
      };
      this.#caller.ask(member, Method.Authenticate, login, { answered, refused: done });
    };
    this.#caller.ask(member, Method.AuthPassword, Buffer.from('guest'), { answered: compared, refused: done });
  }
}
