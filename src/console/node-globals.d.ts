/** The parts of Node.js that src/base uses in functions that the console does not bundle, or behind `prefersBuffer`. */
declare const Buffer: {
  readonly prototype: { fill(pattern: Uint8Array, from: number, to: number): void };
  allocUnsafeSlow(bytes: number): Uint8Array;
  compare(left: Uint8Array, right: Uint8Array): number;
  from(buffer: ArrayBufferLike, offset: number, length: number): { toString(encoding: 'latin1'): string };
};
