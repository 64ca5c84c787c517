/** A button that confirms something which the user must have read first. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';

/** The longest time between the clicks of a double click, with the default settings of the operating systems. */
const DOUBLE_CLICK_MS = 500;

interface ConfirmButtonProps {
  /** What the button confirms. Another object starts the delay again. */
  readonly subject: object;
  readonly class: string;
  readonly onConfirm: () => void;
  readonly children: ComponentChildren;
}

/** Ignores clicks for a moment after it has appeared, because the second click of a double click may hit it. */
export function ConfirmButton({ subject, class: className, onConfirm, children }: ConfirmButtonProps) {
  const readSubject = useSignal<object | null>(null);
  useEffect(() => {
    const timer = setTimeout(() => (readSubject.value = subject), DOUBLE_CLICK_MS);
    return () => clearTimeout(timer);
  }, [subject, readSubject]);
  const isReady = readSubject.value === subject;
  // A disabled button could not take the focus.
  return (
    <button type="button" class={className} aria-disabled={!isReady} onClick={isReady ? onConfirm : undefined}>
      {children}
    </button>
  );
}
