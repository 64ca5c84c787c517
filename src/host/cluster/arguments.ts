/** Validates the arguments of the cluster's methods at run time. Every check throws StartError. */
import { didYouMean } from '../../base/nearest.js';
import { checkOptionTypes, describeValue, isOptionsObject, type OptionTypes } from '../option-types.js';
import { invalidOption, StartError } from '../start-error.js';

/** The properties by which a member can be named. */
interface Named {
  readonly name: string;
  readonly id: string;
}

/** Returns the member that `reference` is, or that has it as its name or hexadecimal id. */
export function findMember<Member extends Named>(members: readonly Member[], reference: unknown): Member {
  const found = members.find(member => member === reference || member.name === reference || member.id === reference);
  if (found !== undefined) return found;
  const names = members.map(({ name }) => name);
  if (typeof reference === 'string') {
    const hint = didYouMean(reference, names) || `; the members are ${names.join(', ')}`;
    throw new StartError('KVORUM_UNKNOWN_MEMBER', `there is no member ${reference}${hint}`);
  }
  if (isOptionsObject(reference) && 'endpoint' in reference && 'name' in reference) {
    const message = `member ${reference.name} was removed, or belongs to another cluster; pass one of cluster.members`;
    throw new StartError('KVORUM_UNKNOWN_MEMBER', message);
  }
  const leaderHint = '; cluster.leader() is undefined during an election, so use await cluster.waitForLeader()';
  const hint = reference === undefined ? leaderHint : '';
  throw invalidArgument(`expected one of cluster.members or its name, not ${describeValue(reference)}${hint}`);
}

/** Checks an optional argument with options. `example` shows a correct call. */
export function checkOptionsArgument(example: string, options: unknown, types: OptionTypes): void {
  if (options === undefined) return;
  if (!isOptionsObject(options)) {
    throw invalidArgument(`expected options, as in ${example}, not ${describeValue(options)}`);
  }
  checkOptionTypes(options, types);
}

export function checkTimeout(timeoutMs: number): void {
  if (!(timeoutMs >= 0)) throw invalidOption(`timeoutMs must be a number of 0 or more, not ${timeoutMs}`);
}

/** Rejects an argument that `method` would ignore. `advice` names the call that does what the caller wanted. */
export function checkNoArgument(method: string, [argument]: readonly unknown[], advice: string): void {
  if (argument !== undefined) throw invalidArgument(`${method} takes no arguments; ${advice}`);
}

export function invalidArgument(message: string): StartError {
  return new StartError('KVORUM_INVALID_ARGUMENT', message);
}
