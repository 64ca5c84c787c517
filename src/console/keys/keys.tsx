/**
 * The Keys view: a live, paginated list of keys, next to the selected key or a form.
 *
 * The route holds the prefix and the search. Typing, opening a folder and following a link all change the route.
 */
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { encodeField, readField } from '../../base/json-bytes.js';
import { assessHealth } from '../../lab/health.js';
import type { ClusterState } from '../../lab/responses.js';
import { linkTo, replaceRoute, route } from '../components/route.js';
import {
  formatKey,
  formatName,
  isFolder,
  parseKeyQuery,
  parseNameInput,
  toKeyQuery,
  toNameInput,
} from '../format/names.js';
import { useRefresh } from '../lab/refresh.js';
import { CreateKeyForm } from './create-form.js';
import { DeleteFolder } from './delete-folder.js';
import { DraftLinks } from './draft-links.js';
import { ExportForm } from './export-form.js';
import { ImportForm } from './import-form.js';
import { Key } from './key.js';
import { Breadcrumbs, Items } from './list.js';
import { clearPages, loadError, loadPages, type Query } from './pages.js';
import { useRetry } from './retry.js';

/** A search reads every value, so it waits for a pause in the typing. */
const SEARCH_DEBOUNCE_MS = 250;
const FORMS = { new: 'New key', import: 'Import', export: 'Export' } as const;

export function Keys(state: ClusterState) {
  const { query } = route.value;
  const { prefix64, search = '' } = query;
  const prefixQuery: Query = prefix64 === undefined ? { prefix: query.prefix ?? '' } : { prefix64 };
  const prefixBytes = readField(prefixQuery.prefix, prefix64);
  const prefixInput = toNameInput(prefixBytes);
  const prefix = formatName(prefixBytes);
  const searchQuery = search === '' ? {} : { search };
  const listQuery = { ...prefixQuery, ...searchQuery };
  const openKey = parseKeyQuery(query);
  // A write may finish after the user has changed the query.
  const latestQuery = useRef(listQuery);
  latestQuery.current = listQuery;
  const load = (): Promise<void> => loadPages(latestQuery.current);
  useLayoutEffect(() => {
    clearPages();
    const timer = setTimeout(load, search === '' ? 0 : SEARCH_DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [prefix, search]);
  useRefresh(() => load().then(() => loadError.value));
  useRetry(loadError.value, load);
  const form = Object.keys(FORMS).find(name => name in query);
  useEffect(() => {
    if (form === undefined && openKey === undefined) return;
    // Next to a panel the list scrolls by itself, and the panel is at the top of the page.
    document.querySelector('.items [aria-current]')?.scrollIntoView({ block: 'nearest' });
    scrollTo(0, 0);
  }, [form, openKey && formatKey(openKey)]);

  const refresh = (): void => void load();
  const panelQuery = form === undefined ? openKey && toKeyQuery(openKey) : { [form]: '' };
  const filter = (next: Query): void => replaceRoute('keys', { ...panelQuery, ...next });
  const listLink = linkTo('keys', listQuery);
  const scope = { prefix, prefixQuery, listLink };
  const panel =
    form === 'new' ? (
      <CreateKeyForm prefix={prefixInput} listQuery={listQuery} onSaved={refresh} />
    ) : form === 'import' ? (
      <ImportForm key={prefix} {...scope} onImported={refresh} />
    ) : form === 'export' ? (
      <ExportForm key={prefix} {...scope} />
    ) : (
      openKey && <Key key={formatKey(openKey)} name={openKey} listLink={listLink} onSaved={refresh} />
    );
  return (
    <div class={panel === undefined ? 'keys' : 'keys with-panel'}>
      <section aria-label="Keys">
        <div class="title">
          <h1>Keys</h1>
          <div class="row">
            {Object.entries(FORMS).map(([name, label]) => (
              <a key={name} class="button" href={linkTo('keys', { ...listQuery, [name]: '' })}>
                {label}
              </a>
            ))}
          </div>
        </div>
        {!assessHealth(state).hasQuorum && (
          <p class="details">
            Without a quorum, this list may be out of date. Edits time out, but may be applied later. Imports and
            exports fail.
          </p>
        )}
        <DraftLinks
          listQuery={listQuery}
          openKey={form === undefined ? openKey : undefined}
          isCreating={form === 'new'}
        />
        <div class="filters">
          <Filter
            label="Prefix"
            placeholder="Prefix, such as users/0001"
            value={prefixInput.text}
            onInput={text =>
              filter({ ...(encodeField('prefix', parseNameInput({ ...prefixInput, text })) as Query), ...searchQuery })
            }
          />
          <Filter
            label="Search"
            placeholder="Search in keys and values"
            value={search}
            onInput={text => filter({ ...prefixQuery, ...(text !== '' && { search: text }) })}
          />
        </div>
        <Breadcrumbs prefix={prefixBytes} />
        {isFolder(prefixBytes) && search === '' && (
          <DeleteFolder key={prefix} folder={prefixBytes} onDeleted={refresh} />
        )}
        {loadError.value === null ? <Items /> : <p role="alert">{loadError.value.message}</p>}
      </section>
      {panel}
    </div>
  );
}

interface FilterProps {
  readonly label: string;
  readonly placeholder: string;
  readonly value: string;
  readonly onInput: (text: string) => void;
}

function Filter({ label, placeholder, value, onInput }: FilterProps) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={placeholder}
      spellcheck={false}
      autocomplete="off"
      value={value}
      onInput={event => onInput(event.currentTarget.value)}
    />
  );
}
