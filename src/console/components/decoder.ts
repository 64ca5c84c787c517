/** Loads the decoder of Kubernetes objects, which is a separate file, when the page first meets such a value. */
import { signal } from '@preact/signals';
import type { DecodeOptions } from '../../kubernetes/values/decoder.js';
import { isKubernetesValue } from '../../kubernetes/values/detect.js';
import { formatYaml } from '../../kubernetes/values/yaml.js';

const decoder = signal<typeof import('../../kubernetes/values/decoder.js') | undefined>(undefined);

interface ShownObject {
  /** The kind, or what prevents the decoding. */
  readonly title: string;
  readonly text: string;
}

/**
 * Returns a Kubernetes object as YAML. Returns undefined for any other value, and until the decoder is loaded; the
 * calling component then renders again.
 */
export function showObject(value: Uint8Array, options: DecodeOptions): ShownObject | undefined {
  if (!isKubernetesValue(value)) return undefined;
  if (decoder.value === undefined) {
    import('../../kubernetes/values/decoder.js').then(
      loaded => (decoder.value = loaded),
      () => undefined, // the server is away, which the headline reports; the other formats remain
    );
  }
  const object = decoder.value?.decodeObject(value, options);
  if (object === undefined) return undefined;
  const title = object.get('kind') ?? (object.has('(encrypted)') ? 'Encrypted object' : 'Damaged object');
  return { title: String(title), text: formatYaml(object).slice(0, -1) };
}
