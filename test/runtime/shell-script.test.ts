/** The words of a script, compared with those that a real shell passes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { givesArguments, isForeground, listInvocations } from '../../src/runtime/shell-script.js';
import { readOutput } from '../support/command.js';
import { needsPosix } from '../support/platform.js';

const PIECES = [
  'a',
  '--port=0',
  "'b c'",
  '"d; e"',
  '"f\\"g"',
  "'h\\'",
  '\\ i',
  '""',
  "'&|'",
  '"<(j)>"',
  '2',
  'k#',
  "' #l'",
  '\\#',
];
const GAPS = [' ', '  ', ' 2>/dev/null ', ' </dev/null ', ' 2>&1 ', ' \\\n '];
const SEPARATORS = ['; ', ' && ', '\n', ' | cat; ', '; (true) && X=1 ', " # show it's \\\n", ';#"\n', ' \\\n# m\n'];

test('listInvocations returns the arguments that sh passes, for generated scripts', needsPosix('runs sh'), async () => {
  const prng = new Prng(1);
  const pick = (choices: readonly string[]): string => choices[prng.nextBelow(choices.length)] as string;
  const repeat = (countMax: number, create: () => string) =>
    Array.from({ length: prng.nextBelow(countMax + 1) }, create);
  const createWord = (): string => pick(PIECES) + repeat(2, () => pick(PIECES)).join('');
  const commands = Array.from({ length: 300 }, () => `show${repeat(4, () => pick(GAPS) + createWord()).join('')}`);
  const script = `${commands.map(command => command + pick(SEPARATORS)).join('')}true`;
  const show = 'show() { for word do printf "[%s]" "$word"; done; echo .; }';
  const passed = (await readOutput('sh', ['-c', `${show}\n${script}`])).trim().split('\n');
  const found = listInvocations(script, word => word === 'show');
  assert.equal(passed.length, commands.length);
  assert.deepEqual(
    found.map(words => `${words.map(word => `[${word}]`).join('')}.`),
    passed,
  );
});

for (const [words, args, expected] of [
  ['start --port 0', 'start --port 0', true],
  ['start --port $PORT', 'start --port 0 --lab', true],
  ['start', 'start --port 0', false],
  ['start --port 0', 'start', false],
  ['put $KEY', 'start --port 0', false],
] as const) {
  test(`givesArguments is ${expected} for the words "${words}" and the arguments "${args}"`, () => {
    assert.equal(givesArguments(words.split(' '), args.split(' ')), expected);
  });
}

for (const [script, expected] of [
  ['kvorum # this & nohup', true],
  ["kvorum # it's\nkvorum & # it's", false],
  ['kvorum "#" a#b $# $(true)# &', false],
] as const) {
  test(`isForeground is ${expected} for the script ${JSON.stringify(script)}`, () => {
    assert.equal(isForeground(script), expected);
  });
}
