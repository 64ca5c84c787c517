/** A button that copies a text to the clipboard. */
import { useSignal } from '@preact/signals';
import { errorMessage } from '../lab/run-action.js';

/** How long the button shows "Copied". */
const COPIED_MS = 1500;

export function CopyButton({ label, read }: { label: string; read: () => string }) {
  const isCopied = useSignal(false);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(read());
    } catch {
      errorMessage.value = 'The browser denied access to the clipboard. Select the text and copy it manually.';
      return;
    }
    isCopied.value = true;
    setTimeout(() => (isCopied.value = false), COPIED_MS);
  };
  return (
    <button type="button" onClick={() => void copy()}>
      {isCopied.value ? 'Copied' : label}
    </button>
  );
}
