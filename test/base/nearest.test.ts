import assert from 'node:assert/strict';
import { test } from 'node:test';
import { didYouMean, nearest } from '../../src/base/nearest.js';

test('nearest returns the name with the smallest edit distance', () => {
  const names = ['members', 'dataDir', 'ports', 'timeoutMs', 'ttlSeconds', 'signal', 'put', 'get'];
  const cases: readonly [string, string | undefined][] = [
    ['member', 'members'],
    ['data-dir', 'dataDir'],
    ['prots', 'ports'],
    ['singal', 'signal'],
    ['timeout', 'timeoutMs'],
    ['ttl', 'ttlSeconds'],
    ['ptu', 'put'],
    ['Get', 'get'],
    ['colour', undefined],
    ['x', undefined],
    ['', undefined],
  ];
  for (const [word, expected] of cases) assert.equal(nearest(word, names), expected, word);
  assert.equal(nearest('anything', []), undefined);
});

test('didYouMean returns a hint, or an empty string if no name is close', () => {
  assert.equal(didYouMean('member', ['members']), '; did you mean members?');
  assert.equal(didYouMean('colour', ['members']), '');
});

test('nearest returns for a huge word, for which computing every edit distance would take hours', () => {
  const names = Array.from({ length: 10_000 }, (_, at) => `name${at}`);
  assert.equal(nearest('x'.repeat(2_000_000), names), undefined);
});
