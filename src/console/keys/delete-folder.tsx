/** The button that deletes a folder. It counts the keys first, and deletes none that was written after that. */
import { useSignal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { plural } from '../../base/prose.js';
import { askFirst } from '../components/confirm.js';
import { formatName } from '../format/names.js';
import { state } from '../lab/store.js';
import { describeRefusal, type Outcome, OutcomeMessage, runWrite } from './outcome.js';
import { page } from './pages.js';
import { countKeys, deleteFolder } from './transactions.js';

interface DeleteFolderProps {
  /** The folder's prefix, which ends in a slash. */
  readonly folder: Uint8Array;
  readonly onDeleted: () => void;
}

const EMPTY: Outcome = { kind: 'done', message: 'The folder has no keys.' };
const CONFLICT: Outcome = {
  kind: 'conflict',
  message: 'Not deleted: keys were added or changed after they were counted. Try again, or use kvorum del --prefix.',
};

export function DeleteFolder({ folder, onDeleted }: DeleteFolderProps) {
  const isBusy = useSignal(false);
  const outcome = useSignal<Outcome | null>(null);
  const listed = page.value;
  useLayoutEffect(() => {
    // The folder has new keys.
    if (outcome.value?.kind === 'done' && listed !== null && listed.count > 0) outcome.value = null;
  }, [listed]);

  const confirmAndDelete = async (): Promise<void> => {
    const restores = state.peek()?.restores;
    const counted = await countKeys(folder).catch((error: Error) => error);
    if (counted instanceof Error) {
      if (outcome.value?.kind !== 'unknown') outcome.value = describeRefusal('Not deleted', counted);
    } else if (counted.count === 0) outcome.value = EMPTY;
    else if (await confirm(folder, counted.count)) {
      await runWrite(outcome, 'delete', formatName(folder), async () => {
        // After a restore, a later write may have an earlier revision.
        if (state.peek()?.restores !== restores) return CONFLICT;
        const count = await deleteFolder(folder, counted.revision);
        return count === undefined ? CONFLICT : { kind: 'done', message: `Deleted ${plural(count, 'key')}.` };
      });
    }
  };
  const run = async (): Promise<void> => {
    // A disabled button would lose the focus, to which the dialog returns.
    if (isBusy.value) return;
    isBusy.value = true;
    if (outcome.value?.kind !== 'unknown') outcome.value = null;
    await confirmAndDelete();
    isBusy.value = false;
    onDeleted();
  };
  const recheck = async (): Promise<void> => {
    if ((await countKeys(folder)).count === 0 && !isBusy.value) outcome.value = EMPTY;
  };
  return (
    <div class="delete-folder">
      <button type="button" class="destructive" aria-busy={isBusy.value} onClick={() => void run()}>
        Delete folder{isBusy.value && ' …'}
      </button>
      <OutcomeMessage outcome={outcome} onRecheck={recheck} />
    </div>
  );
}

function confirm(folder: Uint8Array, count: number): Promise<boolean> {
  return askFirst({
    title: `Delete ${plural(count, 'key')} in ${formatName(folder)}`,
    verb: 'Delete',
    consequence:
      'This includes subfolders and leased keys. Earlier revisions remain readable until the next compaction.',
  });
}
