/** Checks which types the package publishes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { createPatch } from 'diff';
import { API_REPORT, createApiReport } from './api-report.js';
import { entries, findDeclaration, listDeclared, listExports } from './declarations.js';

test('the public declarations equal the committed API report', () => {
  const committed = readFileSync(API_REPORT, 'utf8');
  const current = createApiReport();
  const remedy = 'if programs for earlier releases still compile with this change, run npm run api-report';
  assert.ok(current === committed, `${remedy}\n${createPatch('api-report.txt', committed, current)}`);
});

test('every type that a published declaration mentions can be imported from an entry', () => {
  const importable = new Set(
    entries.flatMap(({ path }) => listExports(path).map(({ name }) => findDeclaration(path, name))),
  );
  const types = listDeclared('interface', 'type', 'class');
  assert.ok(types.length > 80, 'too few declarations were parsed');
  assert.deepEqual(
    types.filter(name => !importable.has(name)),
    [],
    'export these from an entry, or mark the member that refers to them @internal',
  );
});

test('the declarations export as values exactly what exists at run time', () => {
  const require = createRequire(import.meta.url);
  const declared = listDeclared('class', 'const', 'function');
  const listValues = (path: string): string[] =>
    listExports(path)
      .filter(({ name, isType }) => !isType && declared.includes(findDeclaration(path, name)))
      .map(({ alias }) => alias);
  for (const entry of ['client', 'simulator', 'kubernetes', 'testing']) {
    const values = listValues(`dist/types/${entry}/index.d.ts`);
    assert.deepEqual(values.sort(), Object.keys(require(`kvorum/${entry}`)).sort(), entry);
  }
  const values = ['dist/types/index.d.ts', 'dist/types/client/index.d.ts'].flatMap(listValues);
  assert.deepEqual(values.sort(), Object.keys(require('kvorum')).sort());
});
