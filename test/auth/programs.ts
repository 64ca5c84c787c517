/**
 * Seeded random programs of auth administration calls and of calls that need permissions.
 *
 * A program is a pure function of its seed. Initially the only user is `keeper`, which no program modifies and which
 * cleans up afterward. There are few names, keys and ranges, so that steps interact: roles are deleted while they are
 * granted, and users log in, lose a role, and reuse their earlier token.
 */
import { Prng } from '../../src/base/prng.js';
import type { CallName } from '../support/calls.js';
import type { Message } from '../support/messages.js';

/** One call by one identity. The token of an Authenticate call is stored under `identity`. */
export interface Step {
  readonly identity: string;
  readonly call: CallName;
  readonly request: Message;
}

export const USER_NAMES = ['root', 'ann', 'ben', 'cid', 'dan'] as const;
export const ROLE_NAMES = ['root', 'one', 'two', 'three', 'four'] as const;
export const LEASE_IDS = [0x7101n, 0x7102n] as const;
const KEYS = ['a', 'b', 'b\0', 'c', 'd', 'd/1', 'd/2', 'e'];
const RANGE_ENDS = [undefined, undefined, 'b', 'c', 'd', 'd0', 'e', '\0', '\0'];
const STEPS_MIN = 30;
const STEPS_MAX = 70;
/** bcrypt cannot hash longer passwords. */
const PASSWORD_BYTES_MAX = 72;

export function generateProgram(seed: number): Step[] {
  const generator = new Generator(new Prng(seed));
  return generator.program();
}

class Generator {
  readonly #prng: Prng;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  program(): Step[] {
    const count = STEPS_MIN + this.#prng.nextBelow(STEPS_MAX - STEPS_MIN);
    const steps = Array.from({ length: count }, () => this.#step());
    if (this.#chance(0.85)) return [...this.#setup(), ...steps];
    return [
      { identity: '', call: 'AuthEnable', request: {} },
      { identity: '', call: 'UserAdd', request: { name: 'root', password: 'root' } },
      { identity: '', call: 'AuthEnable', request: {} },
      ...steps,
    ];
  }

  /** Returns the steps that most programs start with: they create users with permissions and enable auth. */
  #setup(): Step[] {
    const unauthenticated: (readonly [CallName, Message])[] = [
      ['UserAdd', { name: 'root', password: 'root' }],
      ['UserGrantRole', { user: 'root', role: 'root' }],
      ...ROLE_NAMES.slice(1, 4).map(name => ['RoleAdd', { name }] as const),
      ...Array.from({ length: 6 }, () => ['RoleGrantPermission', this.#grant()] as const),
      ...USER_NAMES.slice(1, 4).map(name => ['UserAdd', { name, password: name }] as const),
      ...Array.from({ length: 5 }, () => ['UserGrantRole', this.#membership('user')] as const),
      ...LEASE_IDS.map(ID => ['LeaseGrant', { ID, TTL: 9000n }] as const),
      ['AuthEnable', {}],
    ];
    const steps = unauthenticated.map(([call, request]) => ({ identity: '', call, request }));
    const logins = USER_NAMES.slice(0, 4).map(name => this.#login(name, name));
    return [...steps, ...logins];
  }

  #step(): Step {
    const roll = this.#prng.nextBelow(100);
    if (roll < 45) return this.#keyStep();
    if (roll < 58) return this.#loginStep();
    return this.#adminStep();
  }

  #loginStep(): Step {
    const user = this.#pick([...USER_NAMES, 'root', 'nobody', '']);
    return this.#login(user, this.#chance(0.85) ? user : this.#password(user));
  }

  /** Sometimes stores the token as `<name> before`, so that it is still used after later logins. */
  #login(name: string, password: string): Step {
    const identity = this.#chance(0.2) ? `${name} before` : name;
    return { identity, call: 'Authenticate', request: { name, password } };
  }

  #adminStep(): Step {
    const [call, request] = this.#adminCall();
    return { identity: this.#chance(0.75) ? 'root' : this.#identity(), call, request };
  }

  #adminCall(): [CallName, Message] {
    const user = this.#pick(USER_NAMES);
    const role = this.#pick(ROLE_NAMES);
    const roll = this.#prng.nextBelow(100);
    if (roll < 10) return ['UserAdd', this.#newUser(user)];
    if (roll < 16) return ['UserDelete', { name: user }];
    if (roll < 20) return ['UserChangePassword', { name: user, password: this.#password(user) }];
    if (roll < 35) return ['UserGrantRole', this.#membership('user')];
    if (roll < 44) return ['UserRevokeRole', this.#membership('name')];
    if (roll < 50) return ['RoleAdd', { name: this.#chance(0.25) ? '' : role }];
    if (roll < 54) return ['RoleDelete', { role }];
    if (roll < 70) return ['RoleGrantPermission', this.#grant()];
    if (roll < 76) return ['RoleRevokePermission', { role, ...this.#range() }];
    if (roll < 80) return ['UserGet', { name: user }];
    if (roll < 84) return ['RoleGet', { role }];
    if (roll < 86) return ['UserList', {}];
    if (roll < 88) return ['RoleList', {}];
    if (roll < 92) return ['AuthStatus', {}];
    return roll < 94 ? ['AuthDisable', {}] : ['AuthEnable', {}];
  }

  #newUser(name: string): Message {
    const roll = this.#prng.nextBelow(20);
    if (roll === 0) return { name: '', password: 'x' };
    if (roll < 3) return { name, options: { no_password: true } };
    if (roll === 3) return { name, password: 'x', options: { no_password: true } };
    return { name, password: this.#password(name) };
  }

  #password(user: string): string {
    const roll = this.#prng.nextBelow(20);
    if (roll === 0) return '';
    if (roll === 1) return 'é'.repeat(PASSWORD_BYTES_MAX / 2);
    if (roll === 2) return 'x'.repeat(PASSWORD_BYTES_MAX + 1);
    return roll < 16 ? user : `other of ${user}`;
  }

  #membership(field: 'user' | 'name'): Message {
    return { [field]: this.#pick(USER_NAMES), role: this.#pick(ROLE_NAMES) };
  }

  #grant(): Message {
    return { name: this.#pick(ROLE_NAMES), perm: { permType: this.#prng.nextBelow(3), ...this.#range() } };
  }

  #keyStep(): Step {
    const [call, request] = this.#keyCall();
    return { identity: this.#identity(), call, request };
  }

  #keyCall(): [CallName, Message] {
    const roll = this.#prng.nextBelow(100);
    if (roll < 24) return ['Range', { ...this.#range(), serializable: this.#chance(0.5) }];
    if (roll < 44) return ['Put', this.#put()];
    if (roll < 54) return ['DeleteRange', { ...this.#range(), prev_kv: this.#chance(0.5) }];
    if (roll < 74) return ['Txn', this.#txn()];
    if (roll < 80) return ['Watch', { create_request: this.#range() }];
    if (roll < 83) return ['LeaseLeases', {}];
    if (roll < 86) return ['LeaseTimeToLive', { ID: this.#pick(LEASE_IDS), keys: this.#chance(0.8) }];
    if (roll < 89) return ['LeaseKeepAlive', { ID: this.#pick(LEASE_IDS) }];
    if (roll < 92) return ['LeaseRevoke', { ID: this.#pick(LEASE_IDS) }];
    if (roll < 95) return ['LeaseGrant', { ID: this.#pick(LEASE_IDS), TTL: 9000n }];
    if (roll < 97) return ['Lock', { name: bytes(`${this.#pick(KEYS)}/lock`), lease: LEASE_IDS[0] }];
    return this.#pick([
      ['MemberList', {}],
      ['Alarm', {}],
      ['Status', {}],
      ['HashKV', {}],
      ['Compact', { revision: 1n << 40n }],
    ]);
  }

  #put(): Message {
    const lease = this.#chance(0.2) ? this.#pick(LEASE_IDS) : 0n;
    return { key: bytes(this.#pick(KEYS)), value: bytes('v'), lease, prev_kv: this.#chance(0.3) };
  }

  #txn(): Message {
    const compare = Array.from({ length: this.#prng.nextBelow(2) }, () => this.#compare());
    if (this.#chance(0.5)) return { compare, success: this.#branch(), failure: this.#branch() };
    return { compare, success: [...this.#reads(), this.#nested(0)], failure: this.#reads() };
  }

  #compare(): Message {
    return { ...this.#range(), target: 0, result: this.#prng.nextBelow(3), version: 1n };
  }

  #reads(): Message[] {
    return Array.from({ length: this.#prng.nextBelow(2) }, () => ({ request_range: this.#range() }));
  }

  /** Returns at most one write, because duplicate keys are rejected before permissions are checked. */
  #branch(): Message[] {
    const roll = this.#prng.nextBelow(10);
    if (roll < 4) return [...this.#reads(), { request_put: this.#put() }];
    const range = { ...this.#range(), prev_kv: this.#chance(0.5) };
    return roll < 7 ? [{ request_delete_range: range }, ...this.#reads()] : this.#reads();
  }

  #nested(depth: number): Message {
    if (depth === 2 || this.#chance(0.4)) return { request_put: this.#put() };
    const compare = this.#chance(0.5) ? [this.#compare()] : [];
    const branch = this.#chance(0.5) ? this.#branch() : [this.#nested(depth + 1)];
    return { request_txn: this.#chance(0.5) ? { compare, success: branch } : { compare, failure: branch } };
  }

  #range(): Message {
    const end = this.#pick(RANGE_ENDS);
    return { key: bytes(this.#pick(KEYS)), ...(end === undefined ? {} : { range_end: bytes(end) }) };
  }

  #identity(): string {
    const name = this.#pick([...USER_NAMES, 'ann', 'ben', 'cid', '', 'forger']);
    return this.#chance(0.15) ? `${name} before` : name;
  }

  #chance(probability: number): boolean {
    return this.#prng.nextFloat() < probability;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.nextBelow(items.length)]!;
  }
}

function bytes(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
