/** Generates command lines and transactions for etcdctl, with the words and flag values that parsers get wrong. */
import { Prng } from '../../src/base/prng.js';

interface GeneratedCommand {
  readonly args: readonly string[];
  readonly input: Buffer;
}

export const KEYS = ['a', 'a/b', "a/o'neil", 'a/p', 'b', 'b c', 'é', 'z'];

const BOOLEANS = ['true', 'false', 'True', 'FALSE', '1', '0', 't', 'F', 'yes', 'tRue', ''];
const INTEGERS = ['0', '1', '2', '-1', '+1', '010', '08', '0x2', '0b1', '0o1', '1_0', '1_', '1e1', '1.0', '', ' 1'];
const LIMITS = ['9223372036854775807', '9223372036854775808', '-9223372036854775808'];
/** None of the valid ones is short enough to expire. */
const DURATIONS = [
  '1m',
  '1.5h',
  '.5h',
  '2.m',
  '+1m',
  '1h2m3s4ms5us6µs7μs8ns',
  '2562047h',
  '2562048h',
  '60',
  '1d',
  '.m',
  '',
];

/** The parts of words, in latin1: each character is one byte. */
const PLAIN = [
  'a',
  'b',
  'z',
  '/',
  "o'neil",
  '{"n":1}',
  '\\',
  '\\n',
  '=',
  '#',
  '\xc3\xa9',
  '\xff',
  '\xe2\x82',
  '\0',
  '\v',
];
const SPACES = ['\xc2\xa0', '\xe3\x80\x80', '\xc2\x85', '\xef\xbb\xbf', '\xe2\x80\xa8'];
const ESCAPES = [
  '\\"',
  '\\\\',
  '\\n',
  '\\a',
  '\\xff',
  '\\x41',
  '\\101',
  '\\377',
  '\\u00e9',
  '\\U0001f600',
  ' ',
  '\t',
  '\r',
];
const BAD_ESCAPES = [
  "\\'",
  '\\q',
  '\\x4',
  '\\400',
  '\\ud800',
  '\\U00110000',
  '\\8',
  '\xed\xa0\x80',
  '\xf4\x90\x80\x80',
];

export class CommandGenerator {
  readonly #random: Prng;
  readonly #leaseId: string;

  constructor(seed: number, leaseId: string) {
    this.#random = new Prng(seed);
    this.#leaseId = leaseId;
  }

  next(): GeneratedCommand {
    const global = this.#maybe(0.15, () => `--command-timeout=${this.#pick(DURATIONS)}`);
    if (this.#chance(0.6)) return { args: ['txn', ...global], input: Buffer.from(this.#transaction(), 'latin1') };
    const word = () => this.#pick([...KEYS, ...KEYS, '', '-', '-1', '"a"', "'", '\u3000', '--', '=']);
    return { args: [...this.#request(word), ...global], input: Buffer.from(this.#pick(['', 'input\n'])) };
  }

  #transaction(): string {
    const separator = () => this.#pick([' ', ' ', ' ', '\t', '  ', '\f', '\r']);
    const request = () =>
      this.#request(() => this.#word())
        .map(word => word + separator())
        .join('');
    const sections = [
      this.#repeat(0, 2, () => this.#comparison()),
      this.#repeat(1, 2, request),
      this.#repeat(0, 1, request),
    ];
    const padding = () => this.#maybe(0.1, () => this.#pick([' ', '\v', ...SPACES])).join('');
    const newline = this.#pick(['\n', '\n', '\r\n']);
    const text = sections.flatMap(lines => [...lines.map(line => padding() + line + padding()), '']).join(newline);
    return this.#chance(0.97) ? text + newline : text;
  }

  /** Returns a subcommand with its words and flags in any order. */
  #request(word: () => string): string[] {
    const verb = this.#pick(['put', 'put', 'del', 'get'] as const);
    const boolean = (name: string) => [this.#chance(0.4) ? `--${name}` : `--${name}=${this.#pick(BOOLEANS)}`];
    const text = (name: string, values: readonly string[]) =>
      this.#chance(0.5) ? [`--${name}=${this.#pick(values)}`] : [`--${name}`, this.#pick(values)];
    const id = this.#leaseId;
    const flags = {
      put: [
        () => boolean(this.#pick(['prev-kv', 'ignore-lease', 'ignore-lease', 'ignore-value'])),
        () => text('lease', [id, id.toUpperCase(), `+${id}`, `000${id}`, `0x${id}`, '0', '-1', 'g']),
      ],
      del: [() => boolean(this.#pick(['prefix', 'from-key', 'prev-kv']))],
      get: [
        () => boolean(this.#pick(['prefix', 'from-key', 'keys-only'])),
        () => text('limit', [...INTEGERS, ...LIMITS]),
        () => text(this.#pick(['max-mod-rev', 'min-create-rev']), INTEGERS),
        () => text('order', ['ascend', 'DESCEND', 'NONE', '']),
      ],
    }[verb];
    const parts = this.#repeat(verb === 'put' ? 2 : 1, 2, () => [word()]);
    for (const flag of this.#repeat(0, this.#pick([0, 1, 2]), () => this.#pick(flags)())) {
      parts.splice(this.#random.nextBelow(parts.length + 1), 0, flag);
    }
    // Without --range, etcdctl waits two seconds before it deletes a range.
    return [verb, ...(verb === 'del' ? ['--range'] : []), ...parts.flat()];
  }

  #comparison(): string {
    const target = this.#pick(['ver', 'version', 'c', 'mod', 'val', 'value']);
    const operand = target.startsWith('val')
      ? this.#quoted()
      : `"${this.#pick(['0', '1', '1', '-1', '+1', '01', '0x1', ...LIMITS])}"`;
    const space = () => this.#pick([...new Array<string>(12).fill(' '), '\t ', '\xe3\x80\x80', '']);
    const key = this.#pick([this.#quoted(), '"a"', '"a"', '`a/b`', ' "b"']);
    return `${target}(${key})${space()}${this.#pick(['=', '!=', '<', '>'])}${space()}${operand}`;
  }

  #word(): string {
    const plain = () => this.#repeat(1, 3, () => this.#pick([...PLAIN, ...SPACES])).join('');
    return this.#pick([
      () => Buffer.from(this.#pick(KEYS.filter(key => !key.includes(' ')))).toString('latin1'),
      plain,
      () => this.#quoted(),
      () => `'${plain().replaceAll("'", ' ')}'`,
      () => this.#pick([`"${plain()}`, `'${plain()}`, `${plain()}"`, `${this.#quoted()}x`, plain(), plain()]),
    ])();
  }

  #quoted(): string {
    const harmless = PLAIN.filter(part => !/["\\]/.test(part));
    const part = () => this.#pick(this.#chance(0.05) ? BAD_ESCAPES : [...harmless, ...SPACES, ...ESCAPES]);
    return `"${this.#repeat(0, 3, part).join('')}"`;
  }

  #repeat<Item>(min: number, max: number, create: () => Item): Item[] {
    return Array.from({ length: min + this.#random.nextBelow(max - min + 1) }, create);
  }

  #maybe<Item>(probability: number, create: () => Item): Item[] {
    return this.#chance(probability) ? [create()] : [];
  }

  #chance(probability: number): boolean {
    return this.#random.nextFloat() < probability;
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextBelow(items.length)] as Item;
  }
}
