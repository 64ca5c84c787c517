/** The remedies that a start adds to errors. It may explain one error at several levels. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StartError } from '../../src/base/start-error.js';
import { explainStartError } from '../../src/host/start-errors.js';

const systemError = (code: string) => Object.assign(new Error(code), { code, syscall: 'open', path: '/data/lock' });
const wrap = (cause: Error, remedy?: string): StartError =>
  remedy === undefined
    ? new StartError('KVORUM_FILE_ACCESS', 'cannot open /data/lock', { cause })
    : new StartError('KVORUM_FILE_ACCESS', 'cannot open /data/lock', { cause, remedy });

const CASES: readonly (readonly [title: string, error: Error, remedies: number])[] = [
  ['a system error', systemError('EIO'), 1],
  ['a full disk', systemError('ENOSPC'), 1],
  ['a StartError without a remedy', wrap(systemError('EIO')), 1],
  ['a StartError with a remedy', wrap(systemError('EIO'), 'choose another'), 1],
  ['a StartError whose remedy does not fit a shortage', wrap(systemError('EMFILE'), 'choose another'), 2],
  ['a StartError without a system error', wrap(new Error('other')), 0],
];

for (const [title, error, remedies] of CASES) {
  test(`explainStartError leaves ${title} with ${remedies} remedies, however often it is called`, () => {
    const explained = explainStartError(error, '/data') as StartError;
    const [, ...clauses] = explained.message.split('; ');
    assert.deepEqual([clauses.length, clauses.at(-1)], [remedies, explained.remedy]);
    assert.equal(explainStartError(explained, '/data'), explained);
  });
}
