/**
 * Most tests of the commands and of the lab call them in their own process, through modules that the package does not
 * export. This file redirects those calls to the bundles of the current package.
 */
import assert from 'node:assert/strict';
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';

const NAME = [
  // A command takes its arguments, except `controlCommand`, which returns the command with the given name.
  /\w+Command(?=\((?:args\b|name\)))/,
  // Tests recognize a command's error with `instanceof`.
  /StartError/,
  // The cluster, the lab, and the parts of the lab that read the cluster's private state.
  /Cluster|Lab|openLab|serveLab|listMembers|MetricsSampler|WriteSampler/,
]
  .map(({ source }) => source)
  .join('|');
/** The declaration of an entry point in a compiled module of the release. The groups are its keywords and its name. */
const IN_RELEASE = new RegExp(`^export (class|(?:async )?function) (${NAME})\\b`, 'gm');
/** The same in a bundle, where a class is a variable. */
const IN_BUNDLE = new RegExp(`^(var|(?:async )?function) (${NAME})(?:\\(| = class )`, 'gm');
/** If the patterns missed these in a release, its tests would pass with its own code. */
const REQUIRED_NAMES = ['Cluster', 'Lab', 'openLab', 'controlCommand', 'memberCommand'];

interface Module {
  readonly path: string;
  readonly code: string;
  /** The entry points that the module declares. */
  readonly names: readonly string[];
}

/** Makes the compiled modules of the release tree `root` use the current package's entry points, not their own. */
export function redirectEntryPoints(root: string): void {
  // The scripts of the commands have private copies of some classes.
  const bundles = findModules(join(root, 'dist', 'lib', 'src'), IN_BUNDLE).filter(({ code }) => !code.startsWith('#!'));
  // A bundle exports only the names that other bundles need.
  for (const { path, names } of bundles)
    appendFileSync(path, names.map(name => `\nexports.current${name} = ${name};`).join(''));
  const modules = findModules(join(root, 'dist', 'src'), IN_RELEASE);
  for (const { path, code, names } of modules) {
    const source = relative(join(root, 'dist'), path).replaceAll(sep, '/').replace(/js$/, 'ts');
    const bindings = names.map(name => formatBinding(name, source, bundles));
    writeFileSync(path, [code.replace(IN_RELEASE, '$1 unused$2'), ...bindings, `export { ${names} };`].join('\n'));
  }
  const missed = REQUIRED_NAMES.filter(name => !modules.some(({ names }) => names.includes(name)));
  assert.equal(missed.length, 0, `cannot find ${missed} in the release; update the patterns in entry-points.ts`);
}

/** An entry point that the package lacks throws when it is called, so that no test falls back on the release's code. */
function formatBinding(name: string, source: string, bundles: readonly Module[]): string {
  const declaring = bundles.filter(({ names }) => names.includes(name));
  // Several modules can declare one name. A bundle names each of its modules in a comment.
  const bundle = declaring.length === 1 ? declaring[0] : declaring.find(({ code }) => code.includes(`// ${source}\n`));
  if (bundle !== undefined) return `import { current${name} as ${name} } from "${pathToFileURL(bundle.path)}";`;
  const message = `cannot find ${name} of ${source} in the current package; adjust the test, or update entry-points.ts`;
  return `function ${name}() { throw new Error('${message}'); }`;
}

function findModules(folder: string, declaration: RegExp): Module[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.js'))
    .map(name => {
      const path = join(folder, name);
      const code = readFileSync(path, 'utf8');
      return { path, code, names: [...code.matchAll(declaration)].map(match => match[2] as string) };
    })
    .filter(({ names }) => names.length > 0);
}
