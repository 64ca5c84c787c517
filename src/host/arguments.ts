/** Validates the arguments of real and simulated clusters at run time. Every check throws StartError. */

import { invalidOption, StartError } from '../base/start-error.js';
import { findProblem, type OptionRules, type optionRules } from '../runtime/option-rules.js';
import { anyOf, isRecord, mustBe, OBJECT, orNull, type Rule, STRING } from '../runtime/value-rules.js';

/** The properties by which a member can be named. */
interface Named {
  readonly name: string;
  readonly id: string;
}

/** An option that is then passed to `findMember`. */
export const MEMBER = anyOf('a member or its name', OBJECT, STRING);

/** Like `optionRules`, but every option also accepts null. */
export function nullableRules<Options>(rules: Parameters<typeof optionRules<Options>>[0]): OptionRules {
  return new Map(Object.entries<Rule>(rules).map(([name, rule]) => [name, orNull(rule)]));
}

/** Returns the member that `reference` is, or that has it as its name or hexadecimal id. */
export function findMember<Member extends Named>(members: readonly Member[], reference: unknown): Member {
  const found = members.find(member => member === reference || member.name === reference || member.id === reference);
  if (found !== undefined) return found;
  const names = members.map(({ name }) => name);
  if (typeof reference === 'string') {
    throw new StartError(
      'KVORUM_UNKNOWN_MEMBER',
      `unknown member ${reference}; available members: ${names.join(', ')}`,
    );
  }
  if (isMember(reference)) {
    const message = `member ${reference.name} was removed, or belongs to another cluster; pass one of cluster.members`;
    throw new StartError('KVORUM_UNKNOWN_MEMBER', message);
  }
  const leaderAdvice = 'cluster.leader() is undefined during an election, so use await cluster.waitForLeader()';
  const advice = reference === undefined ? leaderAdvice : '';
  throw invalidArgument(`the member ${mustBe('one of cluster.members or its name', reference, advice)}`);
}

function isMember(value: unknown): value is Named {
  return isRecord(value) && 'kill' in value && 'name' in value;
}

/** Checks an argument with options. `example` shows a correct call. */
export function checkOptionsArgument(example: string, options: unknown, rules: OptionRules): void {
  const expected = `an object, as in ${example}`;
  if (isMember(options)) throw invalidArgument(`the options must be ${expected}, not a member`);
  if (!isRecord(options)) throw invalidArgument(`the options ${mustBe(expected, options)}`);
  checkOptions(options, rules);
}

/** Throws for an unknown option or an invalid value. `prefix` precedes the option's name in the message. */
export function checkOptions(options: object, rules: OptionRules, prefix = ''): void {
  const problem = findProblem(options, rules, 'option', prefix);
  if (problem !== undefined) throw invalidOption(problem);
}

/** Rejects an argument that `method` would ignore. `advice` names the call that does what the caller wanted. */
export function checkNoArgument(method: string, [argument]: readonly unknown[], advice: string): void {
  if (argument !== undefined) throw invalidArgument(`${method} takes no arguments; ${advice}`);
}

/** Checks a call of `member.pause()`. */
export function checkCanPause(member: Named & { readonly running: boolean }, ignored: readonly unknown[]): void {
  checkNoArgument('pause()', ignored, 'the pause lasts until resume()');
  if (member.running) return;
  throw new StartError('KVORUM_MEMBER_NOT_RUNNING', `member ${member.name} is not running; start it before pausing it`);
}

export function invalidArgument(message: string): StartError {
  return new StartError('KVORUM_INVALID_ARGUMENT', message);
}
