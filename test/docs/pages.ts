/**
 * The README and the guides, as far as tests look at them: code blocks, links, headings, and what stands in backquotes.
 *
 * A block says behind its language how it is to be run; readers see none of it:
 *
 *     ```sh                              each command ends, with exit code 0, beside the stage's cluster
 *     ```sh until="ready"                it starts a server that is interrupted once it has printed this
 *     ```sh with=certificates            what has to lie there first
 *     ```sh until="a" with=changes       it watches the stage's cluster, where the key greeting is put meanwhile
 *     ```ts not-run=docker               it cannot run here; stage.ts says why
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packageRoot } from '../support/package-root.js';

export interface Block {
  /** `docs/client.md:12`, the line of its first line. */
  readonly place: string;
  /** `sh`, `ts`, `js`, `text`, … */
  readonly language: string;
  readonly settings: ReadonlyMap<string, string>;
  readonly text: string;
}

export interface Page {
  /** `docs/client.md` */
  readonly path: string;
  readonly text: string;
  /** Without what stands in code blocks. */
  readonly prose: string;
  readonly blocks: readonly Block[];
  /** Targets of links and pictures as they are written. */
  readonly links: readonly string[];
  /** What links to a heading may name, without the #. */
  readonly anchors: ReadonlySet<string>;
}

const guides = readdirSync(join(packageRoot, 'docs')).filter(name => name.endsWith('.md'));

const ROOT_PAGES = ['README.md', 'CONTRIBUTING.md', 'SECURITY.md'];

export const pages: readonly Page[] = [...ROOT_PAGES, ...guides.sort().map(name => `docs/${name}`)].map(readPage);

/** Whether a link of a page leads somewhere: to a file of the repository, and there to a heading if it names one. */
export function leadsSomewhere(page: Page, link: string): boolean {
  if (/^https?:/.test(link)) return true;
  const [file = '', anchor] = link.split('#');
  const path = file === '' ? page.path : join(dirname(page.path), file);
  if (!existsSync(join(packageRoot, path))) return false;
  return anchor === undefined || pages.find(other => other.path === path)?.anchors.has(anchor) === true;
}

function readPage(path: string): Page {
  const text = readFileSync(join(packageRoot, path), 'utf8');
  const blocks: Block[] = [];
  const prose = text.replace(/^```(\w*)([^\n]*)\n(.*?)^```$/gms, (whole, language, info, code, at: number) => {
    const line = text.slice(0, at).split('\n').length + 1;
    const settings = new Map(
      [...String(info).matchAll(/([a-z-]+)=(?:"([^"]*)"|(\S+))/g)].map(([, name, quoted, word]) => [
        name as string,
        quoted ?? (word as string),
      ]),
    );
    blocks.push({ place: `${path}:${line}`, language, settings, text: code });
    return whole.replace(/[^\n]/g, '');
  });
  const headings = [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading]) => anchorOf(heading as string));
  const links = [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target]) => target as string);
  return { path, text, prose, blocks, links, anchors: new Set(headings) };
}

/** As GitHub makes it of a heading. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}
