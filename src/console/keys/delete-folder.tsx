/** The button that deletes a folder. It counts the keys first, and deletes none that the user has not confirmed. */
import { useSignal } from '@preact/signals';
import { utf8Decode } from '../../base/bytes.js';
import { plural } from '../../base/prose.js';
import { askFirst } from '../components/confirm.js';
import { encodeBase64 } from '../format/bytes.js';
import { formatName } from '../format/names.js';
import { type ApiError, request } from '../lab/api.js';
import { recordWrite } from '../lab/recorder.js';

/** The gateway sends numbers as strings, and omits zero and false. */
interface CountResponse {
  readonly header: { readonly revision: string };
  readonly count?: string;
}

interface DeleteResponse {
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_delete_range: { readonly deleted?: string } }[];
}

interface DeleteFolderProps {
  /** The folder's prefix, which ends in a slash. */
  readonly folder: Uint8Array;
  readonly onDeleted: () => void;
}

export function DeleteFolder({ folder, onDeleted }: DeleteFolderProps) {
  const isBusy = useSignal(false);
  const outcome = useSignal<string | Error>('');
  const run = async (): Promise<void> => {
    // A disabled button would lose the focus, to which the dialog returns.
    if (isBusy.value) return;
    isBusy.value = true;
    outcome.value = '';
    outcome.value = await confirmAndDelete(folder).catch((error: Error) => error);
    isBusy.value = false;
    onDeleted();
  };
  return (
    <div class="delete-folder">
      <button type="button" class="destructive" aria-busy={isBusy.value} onClick={() => void run()}>
        Delete folder{isBusy.value && ' …'}
      </button>
      {outcome.value instanceof Error && <p role="alert">{outcome.value.message}</p>}
      <p role="status">{typeof outcome.value === 'string' && outcome.value}</p>
    </div>
  );
}

/** Resolves with the message to show, which is empty if the user cancels. */
async function confirmAndDelete(folder: Uint8Array): Promise<string> {
  // "0" follows the slash.
  const range = { key: encodeBase64(folder), range_end: encodeBase64(folder.with(-1, 0x30)) };
  const { header, count } = await request<CountResponse>('/v3/kv/range', { ...range, count_only: true }).catch(
    ({ message }: Error) => Promise.reject(new Error(`Not deleted: ${message}`)),
  );
  if (count === undefined) return 'The folder has no keys.';
  const question = {
    title: `Delete ${plural(Number(count), 'key')} in ${formatName(folder)}`,
    verb: 'Delete',
    consequence:
      'This includes subfolders and leased keys. Earlier revisions remain readable until the next compaction.',
  };
  if (!(await askFirst(question))) return '';
  const { succeeded, responses } = await request<DeleteResponse>('/v3/kv/txn', {
    compare: [{ ...range, target: 'CREATE', result: 'LESS', create_revision: String(Number(header.revision) + 1) }],
    success: [{ request_delete_range: range }],
  }).catch(({ message, status }: ApiError) => {
    // After a timeout or a lost connection, the deletion may still be committed.
    const isRejected = status === 400 || status === 401 || status === 403;
    throw new Error(`${isRejected ? 'Not deleted' : 'The keys may or may not have been deleted'}: ${message}`);
  });
  if (succeeded !== true) throw new Error('Not deleted: keys were added after they were counted. Try again.');
  const prefix = utf8Decode(folder);
  if (prefix !== undefined) recordWrite({ key: prefix, isPrefix: true });
  return `Deleted ${plural(Number(responses?.[0]?.response_delete_range.deleted ?? 0), 'key')}.`;
}
