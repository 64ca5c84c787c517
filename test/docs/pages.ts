/**
 * Parses the README and the guides into code blocks, links, headings and prose.
 *
 * Annotations after a block's language, which readers do not see, specify how it is run:
 *
 *     ```sh                              each command exits with code 0, against the shared cluster
 *     ```sh until="ready"                starts a server, which is interrupted once it prints this text
 *     ```sh with=certificates            a prerequisite to set up first
 *     ```sh until="a" with=changes       watches the shared cluster while the key greeting is written
 *     ```ts not-run=docker               is not run; sandbox.ts lists the reasons
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { packageRoot } from '../support/package-root.js';

export interface Block {
  /** Location of the block's first line, e.g. `docs/client.md:12`. */
  readonly location: string;
  /** `sh`, `ts`, `js`, `text`, … */
  readonly language: string;
  readonly settings: ReadonlyMap<string, string>;
  readonly text: string;
}

export interface Page {
  /** `docs/client.md` */
  readonly path: string;
  readonly text: string;
  /** The text without code blocks. */
  readonly prose: string;
  readonly blocks: readonly Block[];
  /** Targets of links and images, as written. */
  readonly links: readonly string[];
  /** Anchors of the headings, without the #. */
  readonly anchors: ReadonlySet<string>;
}

export const pages: readonly Page[] = [
  ...readPages(packageRoot),
  ...['CONTRIBUTING.md', 'SECURITY.md'].map(path => readPage(path)),
];

/** The generated API reference. Its code blocks are signatures and excerpts, so no test runs them. */
export const apiPages: readonly Page[] = readdirSync(join(packageRoot, 'docs/api')).map(name =>
  readPage(`docs/api/${name}`),
);

/** Returns whether a link's file exists in the repository, and its heading if it has an anchor. */
export function isValidLink(page: Page, link: string): boolean {
  if (/^https?:/.test(link)) return true;
  const [file = '', anchor] = link.split('#');
  const path = file === '' ? page.path : posix.join(posix.dirname(page.path), file);
  if (!existsSync(join(packageRoot, path))) return false;
  return (
    anchor === undefined || [...pages, ...apiPages].find(other => other.path === path)?.anchors.has(anchor) === true
  );
}

/** Returns the README and the guides in `root`. */
export function readPages(root: string): Page[] {
  const guides = readdirSync(join(root, 'docs')).filter(name => name.endsWith('.md'));
  return ['README.md', ...guides.sort().map(name => `docs/${name}`)].map(path => readPage(path, root));
}

function readPage(path: string, root = packageRoot): Page {
  const text = readFileSync(join(root, path), 'utf8');
  const blocks: Block[] = [];
  const prose = text.replace(/^```(\w*)([^\n]*)\n(.*?)^```$/gms, (whole, language, info, code, at: number) => {
    const line = text.slice(0, at).split('\n').length + 1;
    const settings = new Map(
      [...String(info).matchAll(/([a-z-]+)=(?:"([^"]*)"|(\S+))/g)].map(([, name, quoted, word]) => [
        name as string,
        quoted ?? (word as string),
      ]),
    );
    blocks.push({ location: `${path}:${line}`, language, settings, text: code });
    return whole.replace(/[^\n]/g, '');
  });
  const headings = [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading]) => anchorOf(heading as string));
  const links = [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target]) => target as string);
  // GitHub numbers the repetitions of a heading.
  const numbered = headings.map((anchor, at) => {
    const earlier = headings.slice(0, at).filter(other => other === anchor).length;
    return earlier === 0 ? anchor : `${anchor}-${earlier}`;
  });
  const ids = [...prose.matchAll(/<a id="([^"]+)">/g)].map(([, id]) => id as string);
  return { path, text, prose, blocks, links, anchors: new Set([...numbered, ...ids]) };
}

/** Converts a heading to its anchor, as GitHub does. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}
