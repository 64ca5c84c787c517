/**
 * The unsaved values of the editor and of the New key form. They are kept outside the components, so that they survive
 * another view, a login and a restart of the server. They may be secrets, so they are not kept in the browser's storage.
 */
import { type Signal, signal } from '@preact/signals';
import type { KeyName } from '../../lab/responses.js';
import type { EditorText } from '../format/editor-text.js';
import { formatKey, type NameInput } from '../format/names.js';
import type { Outcome } from './outcome.js';
import type { StoredKey } from './transactions.js';

/** A value that the user is editing. */
export interface Draft {
  /** The editor's text at the start. */
  readonly initial: EditorText;
  readonly value: Signal<EditorText>;
  /** The state of the key that a save may replace. */
  readonly base: Signal<StoredKey>;
  /** The state of the key that has prevented the last save. */
  readonly conflict: Signal<StoredKey | null>;
  readonly outcome: Signal<Outcome | null>;
}

interface EditDraft extends Draft {
  readonly name: KeyName;
}

interface NewKeyDraft extends Draft {
  /** Null until the user types in the form, which shows the current prefix until then. */
  readonly key: Signal<NameInput | null>;
}

/** The state of a key that does not exist. */
export const ABSENT_KEY: StoredKey = { revision: 0, value: new Uint8Array(0) };

function createDraft(base: StoredKey, initial: EditorText): Draft {
  return { initial, value: signal(initial), base: signal(base), conflict: signal(null), outcome: signal(null) };
}

function createNewKeyDraft(): NewKeyDraft {
  return { ...createDraft(ABSENT_KEY, { text: '', notation: 'plain' }), key: signal(null) };
}

const edits = signal<readonly EditDraft[]>([]);
export const newKeyDraft = signal(createNewKeyDraft());

/** Returns the draft of a key whose editor is open. */
export const findEdit = (name: KeyName): Draft | undefined =>
  edits.value.find(edit => formatKey(edit.name) === formatKey(name));

/** Opens the editor of a key. */
export function startEdit(name: KeyName, base: StoredKey, initial: EditorText): void {
  edits.value = [...edits.value, { ...createDraft(base, initial), name }];
}

export function discardDraft(draft: Draft): void {
  edits.value = edits.value.filter(edit => edit !== draft);
  if (newKeyDraft.value === draft) newKeyDraft.value = createNewKeyDraft();
}

/** Returns whether the user has changed the value of a draft. */
export function isChanged({ initial, value: { value } }: Draft): boolean {
  return value.text !== initial.text || value.notation !== initial.notation;
}

/** Returns the keys that have an unsaved edit. */
export const listEditedKeys = (): KeyName[] => edits.value.filter(isChanged).map(({ name }) => name);

export const hasNewKeyDraft = (): boolean => newKeyDraft.value.key.value !== null;

/** Returns whether the user has typed anything that is not saved. */
export const hasDrafts = (): boolean => hasNewKeyDraft() || listEditedKeys().length > 0;

/** Discards all drafts. */
export function clearDrafts(): void {
  edits.value = [];
  newKeyDraft.value = createNewKeyDraft();
}

addEventListener('beforeunload', event => {
  if (hasDrafts()) event.preventDefault();
});
