/**
 * Draws views in Chromium with Grafana's component library (page/). The first run installs that library, which has
 * hundreds of dependencies, into node_modules/.cache.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import type { Browser } from 'playwright-core';
import { packageRoot } from '../../../test/support/package-root.js';
import { cacheFolder, installPackages } from '../install.js';
import type { PageGlobals, View } from './view.js';

const GRAFANA_VERSION = '13.2.3';
const PACKAGES = [
  ...['data', 'schema', 'ui'].map(name => `@grafana/${name}@${GRAFANA_VERSION}`),
  ...['react', 'react-dom', '@types/react', '@types/react-dom'].map(name => `${name}@19`),
  '@fontsource/inter@5',
];
/** page/tsconfig.json has the same path. */
const PREFIX = cacheFolder('grafana-ui');
const MODULES = join(PREFIX, 'node_modules');
const PAGE = join(packageRoot, 'scripts', 'docs', 'dashboards', 'page');

/** Every request of the page is answered from memory or from a file, so nothing is sent to this address. */
const ORIGIN = 'http://127.0.0.1';
const HTML = `<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="main.css">
<div id="root"></div><script src="main.js"></script>`;

/** The page's files by name. */
type Bundle = ReadonlyMap<string, string>;

/** Installs the packages if necessary, checks the page's types against them, and bundles it. */
export async function bundlePage(): Promise<Bundle> {
  installPackages(PREFIX, PACKAGES);
  execFileSync('npx', ['tsc', '-p', PAGE], { cwd: packageRoot, stdio: 'inherit' });
  const { outputFiles } = await build({
    entryPoints: [join(PAGE, 'main.tsx')],
    bundle: true,
    write: false,
    outdir: PREFIX,
    nodePaths: [MODULES],
    // The paths in tsconfig.json lead to type declarations.
    tsconfigRaw: { compilerOptions: { jsx: 'react-jsx' } },
    define: { 'process.env.NODE_ENV': '"production"', global: 'window', GRAFANA_VERSION: `"${GRAFANA_VERSION}"` },
    loader: { '.svg': 'dataurl', '.ttf': 'empty' },
    logLevel: 'error',
  });
  return new Map([['', HTML], ...outputFiles.map(({ path, text }) => [basename(path), text] as const)]);
}

/** Returns the file for a font or an icon that the Grafana server would serve. */
function findAsset(path: string): string | undefined {
  const weight = { 'Inter-Regular.woff2': 400, 'Inter-Medium.woff2': 500 }[basename(path)];
  const file =
    weight === undefined
      ? join(MODULES, '@grafana/ui/dist', path.replace('/build/', '/'))
      : join(MODULES, `@fontsource/inter/files/inter-latin-${weight}-normal.woff2`);
  return existsSync(file) ? file : undefined;
}

/** Returns a screenshot of the view, and the problems that the page has found in its layout. */
export async function render(
  browser: Browser,
  bundle: Bundle,
  view: View,
  width: number,
): Promise<{ png: Buffer; problems: string[] }> {
  const page = await browser.newPage({ viewport: { width, height: 900 }, locale: 'en-US' });
  const errors: string[] = [];
  page.on('pageerror', error => errors.push(String(error.stack)));
  await page.route('**', route => {
    const { pathname } = new URL(route.request().url());
    const body = bundle.get(pathname.slice(1));
    if (body !== undefined) return route.fulfill({ body, ...(pathname === '/' && { contentType: 'text/html' }) });
    const path = findAsset(pathname);
    return path === undefined ? route.abort() : route.fulfill({ path });
  });
  await page.goto(ORIGIN);

  const problems = await page.evaluate(argument => (globalThis as unknown as PageGlobals).drawView(argument), view);
  const png = await page.screenshot({ fullPage: true });
  await page.close();
  return { png, problems: [...errors, ...problems] };
}
