/** How `kvorum bench --script` loads TypeScript and CommonJS, and what it says if it cannot. */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { packageRoot } from '../../support/package-root.js';
import { bench, countCalls, startInFolder } from './script-support.js';

const STRIPS_TYPES = Boolean((process.features as { typescript?: unknown }).typescript);
const TYPED_PUT = "export default ({ client }: BenchIterationContext) => client.put('a', 'b');";
const PROJECT = {
  'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./src/*"] } } } // A comment.',
  'src/state.ts': "export enum State { On = 'on' }",
  'src/flags.ts':
    "import { State } from './state';\nexport const put = (client: EtcdClient) => client.put('a', State.On);",
  'load.ts': `import { put } from '@/flags';
    export const setup = (): typeof put => put;
    export default ({ client, data }: BenchIterationContext<typeof put>) => data(client);`,
};

/** Saves the files in a folder below the current one, and measures the last of them. */
async function measure(t: TestContext, hasTsx: boolean, files: Record<string, string>) {
  const { cwd } = await startInFolder(t);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, 'app', name)), { recursive: true });
    writeFileSync(join(cwd, 'app', name), text);
  }
  if (hasTsx) {
    mkdirSync(join(cwd, 'app', 'node_modules'));
    symlinkSync(join(packageRoot, 'node_modules', 'tsx'), join(cwd, 'app', 'node_modules', 'tsx'), 'junction');
  }
  return await bench(cwd, ['--script', `app/${Object.keys(files).at(-1)}`, '--running', '--total', '3']);
}

for (const type of ['module', 'commonjs']) {
  test(`tsx loads path aliases, enums and imports without an extension in a package of the type ${type}`, async t => {
    const { report } = await measure(t, true, { 'package.json': JSON.stringify({ type }), ...PROJECT });
    assert.deepEqual(countCalls(report), { Put: [3, 0, undefined] });
  });
}

test('without tsx, a script that Node.js cannot load gets the command that installs it', async t => {
  const { code, stderr } = await measure(t, false, PROJECT);
  assert.deepEqual([code, /^kvorum: .*npm install --save-dev tsx\n$/.test(stderr)], [1, true], stderr);
});

test('without tsx, Node.js strips the types if it can', async t => {
  const { code, stderr } = await measure(t, false, { 'load.mts': TYPED_PUT });
  assert.deepEqual([code, stderr.includes('--save-dev tsx')], STRIPS_TYPES ? [0, false] : [1, true], stderr);
});

test('CommonJS from tsc has its default export and its setup', async t => {
  const source = `Object.defineProperty(exports, '__esModule', { value: true });
    exports.setup = () => 'a';
    exports.default = ({ client, data }) => client.put(data, 'b');`;
  assert.deepEqual(countCalls((await measure(t, false, { 'load.cjs': source })).report), { Put: [3, 0, undefined] });
});

for (const hasTsx of [true, false]) {
  for (const [problem, extension, source, message] of [
    ['a syntax error', 'mjs', 'let a;\nconst = 1;', /other\.mjs:2: SyntaxError/],
    ['a syntax error', 'ts', 'let a: number;\nconst = 1;', /other\.ts:2:/],
    ['an exception', 'ts', "type A = 1;\n\nthrow new Error('set SIZE');", /other\.ts:3: Error: set SIZE\n/],
  ] as const) {
    const skip = extension === 'ts' && !hasTsx && !STRIPS_TYPES;
    test(`${problem} in an imported .${extension} file has its line, ${hasTsx ? 'with' : 'without'} tsx`, {
      skip,
    }, async t => {
      const files = {
        'package.json': '{ "type": "module" }',
        [`other.${extension}`]: source,
        [`load.${extension}`]: `import './other.${extension}';`,
      };
      const { code, stderr } = await measure(t, hasTsx, files);
      assert.deepEqual([code, stderr.split('\n').length, stderr.includes('--save-dev')], [1, 2, false], stderr);
      assert.match(stderr, message);
    });
  }
}
