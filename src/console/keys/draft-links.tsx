/** Links to the unsaved drafts that are not on the screen. */
import type { KeyName } from '../../lab/responses.js';
import { linkTo } from '../components/route.js';
import { formatKey, toKeyQuery } from '../format/names.js';
import { hasNewKeyDraft, listEditedKeys } from './drafts.js';
import type { Query } from './pages.js';

interface DraftLinksProps {
  readonly listQuery: Query;
  readonly openKey: KeyName | undefined;
  /** Whether the New key form is open. */
  readonly isCreating: boolean;
}

export function DraftLinks({ listQuery, openKey, isCreating }: DraftLinksProps) {
  const names = listEditedKeys().filter(name => openKey === undefined || formatKey(name) !== formatKey(openKey));
  const showsNewKey = hasNewKeyDraft() && !isCreating;
  if (names.length === 0 && !showsNewKey) return null;
  return (
    <nav class="drafts" aria-label="Unsaved drafts">
      Unsaved:
      {names.map(name => (
        <a key={formatKey(name)} href={linkTo('keys', { ...listQuery, ...toKeyQuery(name) })}>
          <code>{formatKey(name)}</code>
        </a>
      ))}
      {showsNewKey && <a href={linkTo('keys', { ...listQuery, new: '' })}>a key to create</a>}
    </nav>
  );
}
