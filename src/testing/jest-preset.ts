/**
 * jest's `preset: 'kvorum'`, which defines the globals of {@link "kvorum/testing/jest" | kvorum/testing/jest}, with default
 * options.
 *
 * @module kvorum/jest-preset
 */
import { fileURLToPath } from 'node:url';

/** The setup files of the preset. */
export const setupFilesAfterEnv = [fileURLToPath(new URL('./jest-setup.js', import.meta.url))];

/** The configuration that jest merges into the project's. */
export default { setupFilesAfterEnv };
