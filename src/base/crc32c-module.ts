/**
 * The inner loop of CRC-32C as a WebAssembly module. It is assembled here so that no opaque binary is checked in.
 *
 *     memory   table[0] … table[15], 1024 bytes each | the remainder of a fold | zeros | the input window
 *     export   sum(at, end, crc) -> crc               16 bytes per round; end - at is a positive multiple of 16
 *              fold(at, end, target)                  XORs the contributions of earlier words into `target`
 *
 * A round is `w0 = load(at) ^ crc; w1 … w3 = load(at + 4, 8, 12); crc = XOR over the 16 bytes b of
 * table[15 - b][byte b]`, so its lookups are independent of each other.
 *
 * Folding needs no lookups. The polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1, and so also the 32nd power of
 * that, which has the same six terms in x^32. Adding this multiple changes no checksum: it clears one word of 32 bits, and
 * XORs it into five later ones. So each word gets the XOR of five earlier ones, four words at a time.
 */

export const STEP_BYTES = 16;
export const TABLE_BYTES = 1024;
/** The distances by which a word is folded forward. */
const FOLD_BYTES = [144, 54, 39, 14, 0].map(power => (209 - power) * 4);
/** Bytes left to checksum after folding: the largest fold distance, rounded up to whole steps. */
export const REST_BYTES = 212 * 4;
export const REST_AT = STEP_BYTES * TABLE_BYTES;
export const WINDOW_AT = REST_AT + 2 * REST_BYTES;
/** The tables and the window fill two WebAssembly memory pages. */
const PAGES = 2;
export const WINDOW_BYTES = PAGES * 65_536 - WINDOW_AT;

/** The parts of the WebAssembly global that are used here. */
interface WebAssemblyGlobal {
  validate(bytes: Uint8Array): boolean;
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: unknown };
}
declare const WebAssembly: WebAssemblyGlobal;

interface Exports {
  readonly sum: (at: number, end: number, crc: number) => number;
  readonly fold: (at: number, end: number, target: number) => void;
  readonly memory: { readonly buffer: ArrayBuffer };
}

/** Compiles and instantiates the module with its own memory (about 0.5 ms). The caller must fill the tables. */
export function startModule(): Exports {
  const wide = assemble(VECTORS);
  const code = WebAssembly.validate(wide) ? wide : assemble(INTEGERS);
  return new WebAssembly.Instance(new WebAssembly.Module(code)).exports as Exports;
}

const I32 = 0x7f;
const Section = { Type: 1, Function: 3, Memory: 5, Export: 7, Code: 10 } as const;
const ExportKind = { Function: 0, Memory: 2 } as const;
const Op = {
  Loop: 0x03,
  End: 0x0b,
  BranchIf: 0x0d,
  Get: 0x20,
  Set: 0x21,
  Tee: 0x22,
  Load: 0x28,
  Const: 0x41,
  LessUnsigned: 0x49,
  Add: 0x6a,
  Subtract: 0x6b,
  And: 0x71,
  Xor: 0x73,
  ShiftLeft: 0x74,
  ShiftRightUnsigned: 0x76,
} as const;
/** The operand type for folding: v128, or i64 on a CPU without SSE 4.1. */
const VECTORS = { bytes: 16, load: [0xfd, 0x00], store: [0xfd, 0x0b], xor: [0xfd, 0x51] };
const INTEGERS = { bytes: 8, load: [0x29], store: [0x37], xor: [0x85] };
type Width = typeof VECTORS;
const NO_RESULT = 0x40;
const ALIGNED_4 = 2;
/** Local indices: the parameters, then the four words of a round in `sum`, or AT minus REST_BYTES in `fold`. */
const AT = 0;
const END = 1;
const CRC = 2;
const TARGET = 2;
const EARLIER = 3;
const FIRST_WORD = 3;
const WORDS = STEP_BYTES / 4;

function assemble(width: Width): Uint8Array {
  const sum = [1, WORDS, I32, ...loop(round()), Op.Get, CRC, Op.End];
  const fold = [1, 1, I32, ...loop(foldRound(width)), Op.End];
  const MAGIC_AND_VERSION = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const types = [2, 0x60, 3, I32, I32, I32, 1, I32, 0x60, 3, I32, I32, I32, 0];
  const functions = [...name('sum'), ExportKind.Function, 0, ...name('fold'), ExportKind.Function, 1];
  return new Uint8Array([
    ...MAGIC_AND_VERSION,
    ...section(Section.Type, types),
    ...section(Section.Function, [2, 0, 1]),
    ...section(Section.Memory, [1, 1, PAGES, PAGES]),
    ...section(Section.Export, [3, ...functions, ...name('memory'), ExportKind.Memory, 0]),
    ...section(Section.Code, [2, ...sized(sum), ...sized(fold)]),
  ]);
}

/** Wraps `rounds` in a loop that advances AT until it reaches END. */
function loop(rounds: readonly number[]): number[] {
  const next = [Op.Get, AT, Op.Const, ...signed(STEP_BYTES), Op.Add];
  const more = [...next, Op.Tee, AT, Op.Get, END, Op.LessUnsigned, Op.BranchIf, 0];
  return [Op.Loop, NO_RESULT, ...rounds, ...more, Op.End];
}

/** Emits code that XORs five earlier steps into the one at TARGET and advances TARGET. */
function foldRound({ bytes, load, store, xor }: Width): number[] {
  const code = [Op.Get, AT, Op.Const, ...signed(REST_BYTES), Op.Subtract, Op.Set, EARLIER];
  for (let offset = 0; offset < STEP_BYTES; offset += bytes) {
    code.push(Op.Get, TARGET, Op.Get, TARGET, ...load, ALIGNED_4, offset);
    for (const ahead of FOLD_BYTES) {
      code.push(Op.Get, EARLIER, ...load, ALIGNED_4, ...unsigned(REST_BYTES - ahead + offset), ...xor);
    }
    code.push(...store, ALIGNED_4, offset);
  }
  return [...code, Op.Get, TARGET, Op.Const, ...signed(STEP_BYTES), Op.Add, Op.Set, TARGET];
}

/** Emits code that loads the words at AT and looks up all their bytes. */
function round(): number[] {
  const code: number[] = [];
  for (let word = 0; word < WORDS; word += 1) {
    code.push(Op.Get, AT, Op.Load, ALIGNED_4, ...unsigned(word * 4));
    if (word === 0) code.push(Op.Get, CRC, Op.Xor);
    code.push(Op.Set, FIRST_WORD + word);
  }
  for (let byte = 0; byte < STEP_BYTES; byte += 1) {
    code.push(...lookUp(FIRST_WORD + (byte >> 2), byte & 3, STEP_BYTES - 1 - byte));
    if (byte > 0) code.push(Op.Xor);
  }
  return [...code, Op.Set, CRC];
}

/** Emits the lookup table[which][byte of the word]. The shift turns the byte into an offset of four-byte entries. */
function lookUp(word: number, byte: number, which: number): number[] {
  const shift = byte * 8 - 2;
  const shifting =
    shift < 0 ? [Op.Const, ...signed(-shift), Op.ShiftLeft] : [Op.Const, ...signed(shift), Op.ShiftRightUnsigned];
  const masking = [Op.Const, ...signed(0x3fc), Op.And];
  return [Op.Get, word, ...shifting, ...masking, Op.Load, ALIGNED_4, ...unsigned(which * TABLE_BYTES)];
}

function section(id: number, content: number[]): number[] {
  return [id, ...sized(content)];
}

function name(text: string): number[] {
  return sized(Array.from(text, letter => letter.charCodeAt(0)));
}

function sized(content: number[]): number[] {
  return [...unsigned(content.length), ...content];
}

/** Encodes unsigned LEB128. */
function unsigned(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)];
}

/** Encodes a non-negative number as signed LEB128, which needs one more bit for the sign. */
function signed(value: number): number[] {
  return value < 0x40 ? [value] : [(value & 0x7f) | 0x80, ...signed(value >>> 7)];
}
