/** The keys of a folder or a search, each with a preview of its value, its lease and its size. */

import { encodeField, readField } from '../../base/json-bytes.js';
import { plural } from '../../base/prose.js';
import type { Folder, KeyItem } from '../../lab/responses.js';
import { formatSize } from '../../lab/space.js';
import { linkTo, route } from '../components/route.js';
import { PAGE_ITEMS } from '../components/table.js';
import { formatBaseName, formatKey, formatName, listFolders, parseKeyQuery, toKeyQuery } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { formatPreview } from '../format/values.js';
import { findCursor, loadNextPage, page, type Query } from './pages.js';

const linkToFolder = (folder: Uint8Array): string => linkTo('keys', encodeField('prefix', folder) as Query);

/** Breadcrumb links to the parent folders. */
export function Breadcrumbs({ prefix }: { prefix: Uint8Array }) {
  return (
    <nav class="crumbs" aria-label="Folders">
      <a href={linkTo('keys')}>all</a>
      {listFolders(prefix).map(folder => (
        <a key={folder.length} href={linkToFolder(folder)}>
          {formatBaseName(folder)}
        </a>
      ))}
      <span>{describeCount()}</span>
    </nav>
  );
}

function describeCount(): string {
  if (page.value === null) return '';
  const { count, items, searched, query } = page.value;
  if (query.search === undefined) return plural(count, 'key');
  const part = findCursor(page.value) === undefined ? '' : `the first ${formatCount(searched)} of `;
  return `${plural(items.length, 'match', 'matches')} in ${part}${plural(count, 'key')}`;
}

export function Items() {
  if (page.value === null) return <p class="empty">Loading …</p>;
  const { items, count, query } = page.value;
  const { search } = query;
  const hasMore = findCursor(page.value) !== undefined;
  if (items.length === 0 && !hasMore) {
    const prefix = formatName(readField(query.prefix, query.prefix64));
    if (count > 0) return <p class="empty">No key or value contains “{search}”.</p>;
    if (prefix !== '') return <p class="empty">No key starts with “{prefix}”. Shorten the prefix.</p>;
    return (
      <p class="empty">
        No keys yet. Create one with <code>kvorum put greeting hello</code> or “New key”, or import a file.
      </p>
    );
  }
  return (
    <ul class="items">
      {items.map(item =>
        'count' in item ? (
          <FolderRow key={formatName(readField(item.prefix, item.prefix64))} {...item} />
        ) : (
          <KeyRow key={formatKey(item)} item={item} query={query} />
        ),
      )}
      {hasMore && (
        <li>
          <button type="button" onClick={() => void loadNextPage(query)}>
            {search === undefined ? `Show the next ${PAGE_ITEMS}` : 'Search further'}
          </button>
        </li>
      )}
    </ul>
  );
}

function FolderRow({ prefix, prefix64, count: keys }: Folder) {
  const folder = readField(prefix, prefix64);
  return (
    <li>
      <a class="folder" href={linkToFolder(folder)}>
        <code>
          <b>{formatBaseName(folder)}</b>
        </code>
        <span>{plural(keys, 'key')}</span>
      </a>
    </li>
  );
}

function KeyRow({ item, query }: { item: KeyItem; query: Query }) {
  const name = formatKey(item);
  const { lease, version, sizeBytes = 0 } = item;
  const openKey = parseKeyQuery(route.value.query);
  return (
    <li class="entry">
      <a
        href={linkTo('keys', { ...query, ...toKeyQuery(item) })}
        aria-current={openKey !== undefined && formatKey(openKey) === name ? 'true' : undefined}
      >
        <code>{query.search === undefined ? formatBaseName(readField(item.key, item.key64)) : name}</code>
      </a>
      <code class="preview">{formatPreview(item)}</code>
      {lease !== undefined && (
        <span class="lease">
          lease <code>{lease}</code>
        </span>
      )}
      {version > 1 && <span class="version">version {formatCount(version)}</span>}
      <span class="size">{formatSize(sizeBytes)}</span>
    </li>
  );
}
