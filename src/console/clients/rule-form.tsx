/** The form that adds a rule. Its button shows the rule as a line of test code. */
import { useSignal } from '@preact/signals';
import { ACTIONS, type AnyBody } from '../../lab/actions.js';
import type { ClusterState } from '../../lab/responses.js';
import { ActionButton } from '../components/action.js';

type Options = readonly (readonly [value: string, text: string])[];

const METHODS = ['Put', 'Range', 'Txn', 'DeleteRange', 'Watch', 'LeaseGrant', 'LeaseKeepAlive', 'LeaseRevoke', 'Lock'];
const DELAYS_MS = [200, 1000, 5000];

/** The fields of each effect, by its label. */
const EFFECTS: Readonly<Record<string, AnyBody>> = Object.fromEntries([
  ...ACTIONS.inject.fields.error.choices.map(error => [`fail with ${error}`, { error }]),
  ...DELAYS_MS.map(delayMs => [`delay by ${delayMs} ms`, { delayMs }]),
  ['hold', { hold: true }],
]);

const REPETITIONS: Readonly<Record<string, AnyBody>> = {
  once: {},
  '3 times': { times: 3 },
  '10 times': { times: 10 },
  always: { always: true },
};

const toOptions = (names: readonly string[]): Options => names.map(name => [name, name]);

export function RuleForm({ proxies }: Pick<ClusterState, 'proxies'>) {
  const form = useSignal({
    method: 'Put',
    prefix: '',
    proxy: '',
    effect: 'fail with timeout',
    when: '',
    repetition: 'once',
  });
  const { method, prefix, proxy, effect, when, repetition } = form.value;
  const names = proxies.map(({ name }) => name);
  // The choice stays, because a rule without it would apply to every client.
  const closed: Options = proxy === '' || names.includes(proxy) ? [] : [[proxy, `${proxy} (closed)`]];
  const given = Object.entries({ method, prefix, proxy, when }).filter(([, value]) => value !== '');
  const body = { ...Object.fromEntries(given), ...EFFECTS[effect], ...REPETITIONS[repetition] };
  const select = (label: string, field: keyof typeof form.value, options: Options) => (
    <label>
      {label}
      <select
        value={form.value[field]}
        onChange={event => (form.value = { ...form.value, [field]: event.currentTarget.value })}
      >
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <fieldset class="rule-form">
      <legend class="visually-hidden">New rule</legend>
      {select('Method', 'method', [['', 'any'], ...toOptions(METHODS)])}
      <label>
        Key prefix
        <input
          placeholder="any"
          autocomplete="off"
          spellcheck={false}
          value={prefix}
          onInput={event => (form.value = { ...form.value, prefix: event.currentTarget.value })}
        />
      </label>
      {select('Proxy', 'proxy', [['', 'any client'], ...toOptions(names), ...closed])}
      {select('Effect', 'effect', toOptions(Object.keys(EFFECTS)))}
      {select('When', 'when', [
        ['', 'before execution'],
        ['after', 'after execution'],
      ])}
      {select('How often', 'repetition', toOptions(Object.keys(REPETITIONS)))}
      <ActionButton action="inject" body={body} disabled={closed.length > 0}>
        Add the rule
      </ActionButton>
    </fieldset>
  );
}
