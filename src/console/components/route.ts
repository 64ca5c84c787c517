/**
 * Hash-based routing, so that reloading, the back button and bookmarks restore the view.
 *
 *     #/keys?prefix=users/&key=users/000001  ->  { view: 'keys', query: { prefix, key } }
 */
import { signal } from '@preact/signals';

interface Route {
  readonly view: string;
  readonly query: Readonly<Record<string, string>>;
}

function parseRoute(): Route {
  const [view = '', query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  return { view, query: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = signal<Route>(parseRoute());

addEventListener('hashchange', () => {
  route.value = parseRoute();
});

export function linkTo(view: string, query: Route['query'] = {}): string {
  const text = new URLSearchParams(query).toString().replaceAll('%2F', '/');
  return `#/${view}${text === '' ? '' : `?${text}`}`;
}

/** Navigates without adding a history entry, so that the back button does not replay typing. */
export function replaceRoute(view: string, query: Route['query']): void {
  history.replaceState(null, '', linkTo(view, query));
  route.value = parseRoute();
}
