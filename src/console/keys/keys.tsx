/**
 * The Keys view: a live, paginated list of keys by prefix, next to the selected key's history.
 *
 * The input field holds the prefix. Typing, opening a folder and following a link all change that prefix.
 */
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Folder, KeyItem, KeyPage } from '../../lab/responses.js';
import { LogIn } from '../components/log-in.js';
import { linkTo, replaceRoute, route } from '../components/route.js';
import { formatField, formatKey, parseKeyQuery, toKeyQuery } from '../format/names.js';
import { formatCount, plural } from '../format/numbers.js';
import { needsLogIn, request, user } from '../lab/api.js';
import { useRefresh } from '../lab/refresh.js';
import { CreateKeyForm } from './create-form.js';
import { Key } from './key.js';

const page = signal<KeyPage | null>(null);
const errorMessage = signal<Error | null>(null);
/** Sequence number of the latest request. Responses to older requests are ignored. */
let latestRequest = 0;

/** Query parameters for a prefix or a page cursor. */
type Query = Readonly<Record<string, string>>;

/** The number of pages to show. A reload fetches all of them, because a change may be on any page. */
let pageCount = 1;

function findCursor({ next, next64 }: KeyPage): Query | undefined {
  if (next64 !== undefined) return { from64: next64 };
  return next === undefined ? undefined : { from: next };
}

/** Loads the first `count` pages of a prefix. */
async function loadPages(prefix: Query, count = pageCount): Promise<void> {
  pageCount = count;
  latestRequest += 1;
  const requestId = latestRequest;
  const fetchPage = (from?: Query): Promise<KeyPage> =>
    request(`/lab/keys?${new URLSearchParams({ ...prefix, ...from })}`);
  try {
    let last = await fetchPage();
    const items = [...last.items];
    for (let at = 1; at < count && findCursor(last) !== undefined && requestId === latestRequest; at += 1) {
      last = await fetchPage(findCursor(last));
      items.push(...last.items);
    }
    if (requestId !== latestRequest) return;
    page.value = { ...last, items };
    errorMessage.value = null;
  } catch (error) {
    if (requestId === latestRequest) errorMessage.value = error as Error;
  }
}

/** Extracts the prefix from the route's query. */
const parsePrefixQuery = ({ prefix = '', prefix64 }: Query): Query =>
  prefix64 === undefined ? { prefix } : { prefix64 };

export function Keys() {
  const { query } = route.value;
  const prefixQuery = parsePrefixQuery(query);
  const prefix = formatField(prefixQuery.prefix, prefixQuery.prefix64);
  const openKey = parseKeyQuery(query);
  useEffect(() => void loadPages(prefixQuery, 1), [prefix, user.value]);
  useRefresh(() => loadPages(prefixQuery).then(() => errorMessage.value));
  const refresh = (): void => void loadPages(prefixQuery);
  if (needsLogIn(errorMessage.value)) return <LogIn what="keys" />;
  return (
    <div class="keys">
      <section aria-label="Keys">
        <div class="title">
          <h1>Keys</h1>
          <a class="button" href={linkTo('keys', { ...prefixQuery, new: '' })}>
            New key
          </a>
        </div>
        <input
          class="prefix"
          type="search"
          aria-label="Prefix"
          placeholder="Prefix, such as users/0001"
          spellcheck={false}
          autocomplete="off"
          value={prefix}
          onInput={event =>
            replaceRoute('keys', { ...(openKey && toKeyQuery(openKey)), prefix: event.currentTarget.value })
          }
        />
        <Breadcrumbs prefix={prefix} />
        {errorMessage.value === null ? (
          <Items prefixQuery={prefixQuery} prefix={prefix} />
        ) : (
          <p role="alert">{errorMessage.value.message}</p>
        )}
      </section>
      {query.new !== undefined ? (
        <CreateKeyForm prefix={prefix} onSaved={refresh} />
      ) : openKey === undefined ? (
        <p class="empty">Select a key to see its value and its history since the last compaction.</p>
      ) : (
        <Key key={formatKey(openKey)} name={openKey} onSaved={refresh} />
      )}
    </div>
  );
}

/** Breadcrumb links to the parent folders. */
function Breadcrumbs({ prefix }: { prefix: string }) {
  const parts = prefix.split('/').slice(0, -1);
  return (
    <nav class="crumbs" aria-label="Folders">
      <a href={linkTo('keys')}>all</a>
      {parts.map((part, at) => {
        const above = `${parts.slice(0, at + 1).join('/')}/`;
        return (
          <a key={above} href={linkTo('keys', { prefix: above })}>
            {part === '' ? '/' : part}
          </a>
        );
      })}
      <span>{page.value !== null && plural(page.value.count, 'key')}</span>
    </nav>
  );
}

function Items({ prefixQuery, prefix }: { prefixQuery: Query; prefix: string }) {
  if (page.value === null) return null;
  const { items } = page.value;
  if (items.length === 0) {
    return prefix === '' ? (
      <p class="empty">
        No keys yet. Create one with <code>kvorum put greeting hello</code> or “New key” above.
      </p>
    ) : (
      <p class="empty">No key starts with “{prefix}”. Shorten the prefix.</p>
    );
  }
  return (
    <ul class="items">
      {items.map(item =>
        'count' in item ? (
          <FolderRow key={`${item.prefix ?? item.prefix64}`} {...item} />
        ) : (
          <KeyRow key={formatKey(item)} item={item} prefixQuery={prefixQuery} />
        ),
      )}
      {findCursor(page.value) !== undefined && (
        <li>
          <button type="button" class="more" onClick={() => void loadPages(prefixQuery, pageCount + 1)}>
            Show the next {formatCount(100)}
          </button>
        </li>
      )}
    </ul>
  );
}

/** Returns the last path segment of a key or folder. */
const baseName = (name: string): string => name.slice(name.lastIndexOf('/', name.length - 2) + 1);

function FolderRow({ prefix, prefix64, count: keys }: Folder) {
  return (
    <li>
      <a href={linkTo('keys', prefix64 === undefined ? { prefix: prefix ?? '' } : { prefix64 })}>
        <code>
          <b>{baseName(formatField(prefix, prefix64))}</b>
        </code>
        <span>{plural(keys, 'key')}</span>
      </a>
    </li>
  );
}

function KeyRow({ item, prefixQuery }: { item: KeyItem; prefixQuery: Query }) {
  const name = formatKey(item);
  const openKey = parseKeyQuery(route.value.query);
  return (
    <li>
      <a
        href={linkTo('keys', { ...prefixQuery, ...toKeyQuery(item) })}
        aria-current={openKey !== undefined && formatKey(openKey) === name ? 'true' : undefined}
      >
        <code>{baseName(name)}</code>
        <span>{item.version > 1 && `version ${formatCount(item.version)}`}</span>
      </a>
    </li>
  );
}
