/** Builds values as the API server stores them. */
import { ProtoWriter } from '../../../src/base/proto.js';

type Part = Uint8Array | string;

const join = (parts: readonly Part[]): Buffer => Buffer.concat(parts.map(part => Buffer.from(part)));

function varint(value: number): Uint8Array {
  const writer = new ProtoWriter(16);
  writer.varint(value);
  return writer.finish();
}

/** A length-delimited field: a string, bytes, or a message of the given fields. */
export function field(number: number, ...parts: readonly Part[]): Buffer {
  const body = join(parts);
  return join([varint(number * 8 + 2), varint(body.length), body]);
}

export function integer(number: number, value: number): Buffer {
  return join([varint(number * 8), varint(value)]);
}

export function stored(apiVersion: string, kind: string, ...fields: readonly Part[]): Buffer {
  return join(['k8s\0', field(1, field(1, apiVersion), field(2, kind)), field(2, ...fields), field(3), field(4)]);
}

/** A pod with a label, managed fields and one container. */
export function samplePod(image: string): Buffer {
  const metadata = [
    field(1, 'web'),
    field(2),
    field(8, integer(1, 1_700_000_000)),
    field(11, field(1, 'app'), field(2, 'shop')),
    field(17, field(1, 'kubectl-run'), field(7, field(1, '{"f:spec":{}}'))),
  ];
  return stored('v1', 'Pod', field(1, ...metadata), field(2, field(2, field(1, 'main'), field(2, image))));
}

/** The YAML of {@link samplePod}. */
export function samplePodYaml(image: string, revision: number): string {
  return `apiVersion: v1
kind: Pod
metadata:
  creationTimestamp: "2023-11-14T22:13:20Z"
  labels:
    app: shop
  name: web
  resourceVersion: "${revision}"
spec:
  containers:
  - image: ${image}
    name: main
`;
}
