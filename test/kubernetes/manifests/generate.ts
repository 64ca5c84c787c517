/** Seeded manifests that kubectl accepts, in the notations on which YAML parsers and ways to apply differ. */
import type { Prng } from '../../../src/base/prng.js';

const NUMBERS =
  `0 -0 7 +7 0644 089 0o17 0x1F -0x_f 0b101 1_000 1_0.5 1.0 .5 5. 1e3 1E-7 1e21 12e03 1234e567 9007199254740993
  1234567890123456789 9223372036854775807 -9223372036854775808 9223372036854775808 123456789012345678901234
  0.1234567890123456789 1234567890123456789.0`.split(/\s+/);
const WORDS = 'yes No ON off y N true False ~ null Null nULL 12:30 2024-01-02 2024-01-02T03:04:05Z e5 . = 1.2.3 ü😀';
const SCALARS = [
  ...NUMBERS,
  ...WORDS.split(' '),
  ...['!!binary aGVsbG8=', '!!binary /w==', '!!str 010', '!!int "12"', '!!float 3', '!custom 1', '""', '[]', '{}'],
  ...[String.raw`"\x41\u00e9\e\N \"1234567890123456789\" \\"`, `'it''s <a> & # b'`, '"a\u2028b"', 'two  words'],
  ...[String.raw`"it\'s"`, '"a\\\n\n b"', '[a:, { b:}]', '"a"#comment', '0X1f', '.5_0', '+0b1', '_1'],
];
const KEYS = [
  'a',
  'b',
  'c',
  '"a"',
  'on',
  'n',
  '10',
  '9',
  '0x10',
  '2.50',
  '1e6',
  '__proto__',
  'constructor',
  'x/y.z',
  '"a b"',
];
const BLOCK_HEADERS = ['|', '|-', '|+', '>', '>-', '>+', '|2'];
const BLOCK_LINES = ['text', '  indented', '', '# no comment', '--- no separator', 'a: 1', 'tab\there', '- item  '];

export class ManifestGenerator {
  readonly #random: Prng;
  #anchors: string[] = [];

  constructor(random: Prng) {
    this.#random = random;
  }

  /** Returns a YAML file of widgets and config maps, whose names begin with `prefix`. */
  createYaml(prefix: string, documents: number): string {
    const parts = Array.from({ length: documents }, (_, at) => {
      this.#anchors = [];
      const separator = this.#pick(['---\n', '--- # comment\n', '---\n# only a comment\n---\n', '...\n---\n\n']);
      return (at === 0 ? '' : separator) + this.#createDocument(`${prefix}-${at}`);
    });
    const text = parts.join('\n') + this.#pick(['', '\n', '\n\n']);
    return this.#pick(['', '\uFEFF']) + text.replaceAll('\n', this.#pick(['\n', '\n', '\r\n']));
  }

  /** Returns a sequence of widgets in JSON. */
  createJson(prefix: string, documents: number): string {
    const numbers = NUMBERS.filter(text => /^-?(0|[1-9]\d*)(\.\d+)?([eE]-?\d\d?)?$/.test(text));
    const values = [...numbers, 'null', String.raw`"\ud83d\ude00\/}{"`, '[null,{"a":null}]'];
    return Array.from({ length: documents }, (_, at) => {
      const spec = this.#repeat(5, () => `"${this.#pick(['a', 'b', 'c'])}":\t${this.#pick(values)}`);
      const head = `"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"${prefix}-${at}"}`;
      return `{${head},"spec":{${spec}}}${this.#pick(['', ' ', '\n'])}`;
    }).join('');
  }

  #createDocument(name: string): string {
    const widget = (suffix: string, indent: string): string =>
      `${this.#createMetadata(name + suffix, indent)}\n${indent}spec:${this.#createMapping(`${indent}  `, 2)}`;
    const type = 'apiVersion: example.com/v1\nkind: Widget';
    const item = (suffix: string): string => `- ${type.replace('\n', '\n  ')}\n${widget(suffix, '  ')}`;
    const data = () => this.#repeat(4, () => `\n  ${this.#pick(['a', 'b', '1'])}:${this.#createString('  ')}`).join('');
    return this.#pick([
      () => `${type}\n${widget('', '')}`,
      () => `${type}\n${widget('', '')}`,
      () => `apiVersion: v1\nitems:\n${item('a')}\n${item('b')}\nkind: List`,
      () => `${type}List\nitems:\n-\n${widget('a', '  ')}\n${item('b')}`,
      () => `apiVersion: v1\nkind: ConfigMap\n${this.#createMetadata(name, '')}\ndata:${data()}`,
    ])();
  }

  #createMetadata(name: string, indent: string): string {
    const fields = this.#repeat(2, () =>
      this.#pick([
        'namespace: default',
        'namespace:',
        'creationTimestamp: null',
        'labels: { app: a, tier: web, app: b }',
        'labels: { app: c, empty: null }',
        'annotations: { empty: null, commit: 1234e567 }',
        'annotations:',
      ]),
    );
    return [`${indent}metadata:`, `name: ${name}`, ...fields].join(`\n${indent}  `);
  }

  #createMapping(indent: string, depth: number): string {
    const entries = this.#repeat(5, () => `\n${indent}${this.#pick(KEYS)}:${this.#createValue(indent, depth)}`);
    return entries.join('');
  }

  /** Returns what follows the colon or the dash on a line with `indent`. */
  #createValue(indent: string, depth: number): string {
    const scalar = (): string => ` ${this.#pick(SCALARS)}${this.#pick(['', '', ' # comment'])}`;
    if (depth === 0) return scalar();
    const inner = `${indent}  `;
    const alias = (): string => (this.#anchors.length === 0 ? '{ c: 1_0 }' : `*${this.#pick(this.#anchors)}`);
    return this.#pick([
      scalar,
      scalar,
      () => this.#createString(indent),
      () => this.#createMapping(inner, depth - 1),
      () => this.#repeat(3, () => `\n${inner}-${this.#createValue(inner, depth - 1)}`).join(''),
      () => ` [${this.#repeat(3, () => this.#pick(NUMBERS)).join(',\n')}\n]`,
      () => ` ${alias()}`,
      () => ` { a: before, <<: [${alias()}, ${alias()}], b: after }`,
      () => {
        const mapping = this.#createMapping(inner, depth - 1) || ' {}';
        this.#anchors.push(`anchor${this.#anchors.length}`);
        return ` &${this.#anchors.at(-1)}${mapping}`;
      },
    ])();
  }

  #createString(indent: string): string {
    const lines = ['first', ...this.#repeat(4, () => this.#pick(BLOCK_LINES))];
    const block = ` ${this.#pick(BLOCK_HEADERS)}${lines.map(line => `\n${line && `${indent}  ${line}`}`).join('')}`;
    return this.#pick([block, block, ' "not\nindented"', ` plain\n${indent}  continued`, ' 1234e567', '']);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextBelow(items.length)] as Item;
  }

  #repeat(max: number, create: () => string): string[] {
    return Array.from({ length: this.#random.nextBelow(max + 1) }, create);
  }
}
