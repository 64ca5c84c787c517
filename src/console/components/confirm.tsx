/** The dialog that asks before a destructive action. */
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { Question } from '../format/questions.js';
import { ConfirmButton } from './confirm-button.js';

const pending = signal<{ readonly question: Question; readonly resolve: (isConfirmed: boolean) => void } | null>(null);

/** Opens the dialog, and resolves with true if the user confirms. */
export function askFirst(question: Question): Promise<boolean> {
  cancelQuestion();
  return new Promise(resolve => {
    pending.value = { question, resolve };
  });
}

/** Closes the dialog, if it is open, as if the user had canceled it. */
export function cancelQuestion(): void {
  pending.peek()?.resolve(false);
  pending.value = null;
}

export function ConfirmDialog() {
  const dialog = useRef<HTMLDialogElement>(null);
  const asked = pending.value;
  useEffect(() => dialog.current?.showModal(), [asked]);
  if (asked === null) return null;
  const { title, verb, consequence } = asked.question;
  const answer = (isConfirmed: boolean): void => {
    // Closing returns the focus to the button that opened the dialog.
    dialog.current?.close();
    pending.value = null;
    asked.resolve(isConfirmed);
  };
  return (
    <dialog ref={dialog} aria-labelledby="question" aria-describedby="consequence" onCancel={() => answer(false)}>
      <h2 id="question">{title}?</h2>
      <p id="consequence">{consequence}</p>
      <div class="row">
        <button type="button" onClick={() => answer(false)}>
          Cancel
        </button>
        <ConfirmButton subject={asked} class="danger" onConfirm={() => answer(true)}>
          {verb}
        </ConfirmButton>
      </div>
    </dialog>
  );
}
