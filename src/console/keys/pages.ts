/** The loaded pages of the Keys view. */
import { signal } from '@preact/signals';
import type { KeyPage } from '../../lab/responses.js';
import { request } from '../lab/api.js';
import { session } from '../lab/session.js';

/** Query parameters of the lab or of a route. */
export type Query = Readonly<Record<string, string>>;

/** The keys to which an import or export applies. */
export interface Scope {
  /** The prefix for display. */
  readonly prefix: string;
  readonly prefixQuery: Query;
  /** The link that closes the form. */
  readonly listLink: string;
}

/** All loaded pages as one, with the query that they answer. */
export const page = signal<(KeyPage & { readonly query: Query }) | null>(null);
export const loadError = signal<Error | null>(null);
/** Sequence number of the latest request. Responses to older requests are ignored. */
let latestRequest = 0;
/** The number of pages to show. A reload fetches all of them, because a change may be on any page. */
let pageCount = 1;

/** Forgets the pages and the error, and ignores the responses that are on their way. */
export function clearPages(): void {
  latestRequest += 1;
  pageCount = 1;
  page.value = null;
  loadError.value = null;
}

// The next session may not be permitted to see the keys.
session.subscribe(clearPages);

export function findCursor({ next, next64 }: KeyPage): Query | undefined {
  if (next64 !== undefined) return { from64: next64 };
  return next === undefined ? undefined : { from: next };
}

/** Loads the first `count` pages of a prefix or a search. */
export async function loadPages(query: Query, count = pageCount): Promise<void> {
  pageCount = count;
  latestRequest += 1;
  const requestId = latestRequest;
  const fetchPage = (from?: Query): Promise<KeyPage> =>
    request(`/lab/keys?${new URLSearchParams({ ...query, ...from, previews: 'true' })}`);
  try {
    let last = await fetchPage();
    const items = [...last.items];
    let searched = last.searched ?? 0;
    for (let at = 1; at < count && findCursor(last) !== undefined && requestId === latestRequest; at += 1) {
      last = await fetchPage(findCursor(last));
      items.push(...last.items);
      searched += last.searched ?? 0;
    }
    if (requestId !== latestRequest) return;
    page.value = { ...last, items, searched, query };
    loadError.value = null;
  } catch (error) {
    if (requestId !== latestRequest) return;
    page.value = null;
    loadError.value = error as Error;
  }
}

export const loadNextPage = (query: Query): Promise<void> => loadPages(query, pageCount + 1);
