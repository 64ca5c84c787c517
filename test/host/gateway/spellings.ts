/** Valid and invalid spellings of JSON requests. Most responses repeat the value that the server has read. */

type Request = readonly [path: string, body: string];

const WHOLE_PARTS = [
  '',
  '0',
  '00',
  '1',
  '01',
  '10',
  '9223372036854775807',
  '9223372036854775808',
  '18446744073709551615',
];
const FRACTIONS = ['', '.', '.0', '.5', '.50', '.001'];
const EXPONENTS = ['', 'e', 'e0', 'E+1', 'e01', 'e-1', 'e3', 'e20', 'e21', 'e99999999999', 'e-99999999999'];
const OTHER_INTEGERS = [
  '+1',
  ' 1',
  '1 ',
  '1\\n',
  '0x10',
  '1_0',
  '1n',
  '١',
  'NaN',
  'Infinity',
  'true',
  'null',
  '[1]',
  '{}',
  '--1',
];

const BASE64_PARTS = ['Y', 'YQ', '/', '_', '=', '\\n'];
const BASE64_PARTS_MAX = 4;
const OTHER_BASE64 = [
  'azEw\\nMDA=',
  'azEw\\r\\nMDA=',
  'YWJj\\r\\n\\r\\n',
  'YQ=\\n\\n\\n\\n=',
  'YQ==YQ==',
  'YR==',
  'Y Q=',
  'YQé',
  '+-AA',
];

/** Fields of a RangeRequest besides its key. */
const FIELDS = [
  ...['"ASCEND"', '"ascend"', '"1"', '1', '1.0', '1e0', '1.5', '4294967297', 'true', 'null', '[1]'].map(
    value => `"sort_order":${value}`,
  ),
  ...['true', '"true"', '1', 'True', 'truex', 'null'].map(value => `"keys_only":${value}`),
  ...['01', '1.', '-', '"\\ud800"', '"\\x"', '"\t"', '[1,]', '{"a"}', '{"a":1,"a":2}', 'nul', "'a'", '1 2'].map(
    value => `"unknown":${value}`,
  ),
  ...['"key":"YQ=="', '"key":null', '"Key":1', '"[key]":1', '"range_end":"","rangeEnd":""', '"RangeEnd":1', ''],
  ...['limit:1', '/**/"limit":1', '\v"limit":1', '\u00a0"limit":1'],
];
const TRANSACTIONS = [
  '{"success":null}',
  '{"success":[null]}',
  '{"success":{}}',
  '{"compare":[{"key":"YQ==","version":0,"lease":0}]}',
  '{"compare":[{"key":"YQ==","version":null,"lease":0}]}',
];
const SURROUNDINGS = ['% x', ' \t\r\n%', '\v%', '\f%', '[%]', ',%', 'null', '1', '""'];

export function* generateSpellings(): Generator<Request> {
  const numbers = WHOLE_PARTS.flatMap(whole =>
    FRACTIONS.flatMap(fraction => EXPONENTS.map(exponent => whole + fraction + exponent)),
  );
  for (const number of [...numbers, ...OTHER_INTEGERS]) {
    for (const text of [number, `"${number}"`, `"-${number}"`]) yield ['/v3/lease/timetolive', `{"ID":${text}}`];
  }
  // The ID of a member is unsigned.
  for (const number of [...WHOLE_PARTS, '18446744073709551616', '-0', '-1', '0.01e21']) {
    yield ['/v3/maintenance/transfer-leadership', `{"targetID":"${number}"}`];
  }
  for (const text of [...combine(BASE64_PARTS, BASE64_PARTS_MAX), ...OTHER_BASE64]) {
    yield ['/v3/kv/put', `{"key":"YQ==","value":"${text}","prev_kv":true}`];
  }
  for (const field of FIELDS) yield ['/v3/kv/range', `{"key":"YQ==",${field}}`];
  for (const txn of TRANSACTIONS) yield ['/v3/kv/txn', txn];
  for (const text of SURROUNDINGS) yield ['/v3/kv/range', text.replace('%', '{"key":"YQ=="}')];
}

/** Returns every sequence of up to `count` parts. */
function combine(parts: readonly string[], count: number): string[] {
  return count === 0 ? [''] : ['', ...combine(parts, count - 1).flatMap(rest => parts.map(part => part + rest))];
}
