/** One thing that can be done to the cluster: its name, and below it the line that does the same in a test. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { type ActionName, type AnyBody, formatCommand } from '../../lab/actions.js';
import { act, busy } from '../lab/store.js';
import { type Language, languages, lineOf } from '../words/recording.js';

const storedName = 'kvorum.language';

/** How actions are spelled, here and in the recording. */
export const language = signal<Language>(languages.find(name => name === localStorage.getItem(storedName)) ?? 'Shell');

export function speak(chosen: Language): void {
  language.value = chosen;
  localStorage.setItem(storedName, chosen);
}

interface ActionProps {
  readonly verb: ActionName;
  readonly body?: AnyBody;
  readonly disabled?: boolean;
  readonly children: ComponentChildren;
}

export function Action({ verb, body = {}, disabled = false, children }: ActionProps) {
  const isBusy = busy.value.has(formatCommand(verb, body));
  const lines = languages.map(name => lineOf(name, verb, body)).join('\n');
  return (
    <button
      type="button"
      class="action"
      title={lines}
      disabled={disabled || isBusy}
      aria-busy={isBusy}
      onClick={() => void act(verb, body)}
    >
      <span class="name">
        {children}
        {isBusy && ' …'}
      </span>
      <code>{lineOf(language.value, verb, body)}</code>
    </button>
  );
}

interface AmountProps {
  readonly label: string;
  readonly value: number;
  readonly options: readonly (readonly [value: number, text: string])[];
  readonly onChoose: (value: number) => void;
  readonly children: ComponentChildren;
}

/** An action with a choice of how much, at its right. */
export function Amount({ label, value, options, onChoose, children }: AmountProps) {
  return (
    <div class="amount">
      {children}
      <select aria-label={label} value={value} onChange={event => onChoose(Number(event.currentTarget.value))}>
        {options.map(([amount, text]) => (
          <option key={amount} value={amount}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}
