/** A button that runs a lab action, and shows the equivalent line of test code below its label. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { type ActionName, type AnyBody, formatCommand } from '../../lab/actions.js';
import {
  type DeletedKeys,
  findDueSeconds,
  findQuestion,
  type Question,
  type QuestionContext,
} from '../format/questions.js';
import { formatActionLine, LANGUAGES, type Language } from '../format/recording.js';
import { countDueLeases } from '../lab/due-leases.js';
import { pendingActions, runAction } from '../lab/run-action.js';
import { state } from '../lab/store.js';
import { askFirst } from './confirm.js';

const LANGUAGE_STORAGE_KEY = 'kvorum.language';

/** The language in which actions are shown, on buttons and in the recording. */
export const language = signal<Language>(
  LANGUAGES.find(name => name === localStorage.getItem(LANGUAGE_STORAGE_KEY)) ?? 'Shell',
);

export function setLanguage(selected: Language): void {
  language.value = selected;
  localStorage.setItem(LANGUAGE_STORAGE_KEY, selected);
}

function findCurrentQuestion(
  action: ActionName,
  body: AnyBody,
  losses: Pick<QuestionContext, 'keys' | 'due'> = {},
): Question | undefined {
  return state.value === null
    ? undefined
    : findQuestion(action, body, { state: state.value, nowMs: Date.now(), ...losses });
}

/** Runs an action. A destructive one runs only if the user confirms. */
async function confirmAndRun(action: ActionName, body: AnyBody, keys?: DeletedKeys): Promise<void> {
  const seconds = findDueSeconds(action, body);
  const due = seconds === undefined ? undefined : await countDueLeases(seconds).catch((error: Error) => error);
  let confirmed: Question | undefined;
  for (;;) {
    // While the dialog is open, another client may take or release a checkpoint, so that another one would be lost.
    const question = findCurrentQuestion(action, body, { keys, due });
    if (question === undefined || (question.title === confirmed?.title && question.subject === confirmed.subject))
      break;
    if (!(await askFirst(question))) return;
    confirmed = question;
  }
  await runAction(action, body);
}

interface ActionButtonProps {
  readonly action: ActionName;
  readonly body?: AnyBody;
  readonly disabled?: boolean;
  readonly children: ComponentChildren;
}

export function ActionButton({ action, body = {}, disabled = false, children }: ActionButtonProps) {
  const isBusy = pendingActions.value.has(formatCommand(action, body));
  const lines = LANGUAGES.map(name => formatActionLine(name, action, body)).join('\n');
  return (
    <button
      type="button"
      class={findCurrentQuestion(action, body) === undefined ? 'action' : 'action destructive'}
      title={lines}
      disabled={disabled || isBusy}
      aria-busy={isBusy}
      onClick={() => void confirmAndRun(action, body)}
    >
      <span class="name">
        {children}
        {isBusy && ' …'}
      </span>
      <code>{formatActionLine(language.value, action, body)}</code>
    </button>
  );
}

interface RowButtonProps extends Omit<ActionButtonProps, 'children'> {
  readonly verb: string;
  /** What the action applies to, for screen readers. */
  readonly subject: string;
  /** The keys that the action deletes, which its question names. */
  readonly keys?: DeletedKeys;
}

/** An action button for a table row, which shows its lines of code only as a tooltip. */
export function RowButton({ action, body = {}, disabled = false, verb, subject, keys }: RowButtonProps) {
  return (
    <button
      type="button"
      class={findCurrentQuestion(action, body) === undefined ? undefined : 'destructive'}
      title={LANGUAGES.map(name => formatActionLine(name, action, body)).join('\n')}
      aria-label={`${verb} ${subject}`}
      disabled={disabled || pendingActions.value.has(formatCommand(action, body))}
      onClick={() => void confirmAndRun(action, body, keys)}
    >
      {verb}
    </button>
  );
}

interface ActionPickerProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly options: readonly (readonly [value: Value, text: string])[];
  readonly onSelect: (value: Value) => void;
  readonly children: ComponentChildren;
}

/** An action button with a drop-down for its argument. */
export function ActionPicker<Value extends number | string>({
  label,
  value,
  options,
  onSelect,
  children,
}: ActionPickerProps<Value>) {
  return (
    <div class="amount">
      {children}
      <select
        aria-label={label}
        value={value}
        onChange={event => onSelect(options[event.currentTarget.selectedIndex]?.[0] ?? value)}
      >
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}
