/** Reads a kustomization that only lists local resources, and leaves any other to `kubectl kustomize`. */
import { dirname, isAbsolute, join } from 'node:path';
import { parse } from 'yaml';
import { readText } from './documents.js';
import { isJsonObject } from './json.js';

/** The fields of a kustomization that change no object. `configurations` only configures the fields that do. */
const PLAIN_FIELDS = ['apiVersion', 'kind', 'metadata', 'resources', 'configurations'];
const REMOTE_RESOURCE = /^([\w:]+:\/\/|[\w-]+@|github\.com[/:])/;

/** Returns the paths of the resources, or else what needs kubectl, such as `the field patches`. */
export function listResources(file: string): string[] | { readonly needsKubectl: string } {
  const fields = parseFields(readText(file));
  if (!isJsonObject(fields)) return { needsKubectl: 'its YAML' };
  const isEmpty = (value: unknown): boolean => value === null || (Array.isArray(value) && value.length === 0);
  const field = Object.keys(fields).find(name => !isEmpty(fields[name]) && !PLAIN_FIELDS.includes(name));
  if (field !== undefined) return { needsKubectl: `the field ${field}` };
  const resources = [fields.resources ?? []].flat();
  if (!resources.every(isLocalPath)) return { needsKubectl: 'a resource that is not a local path' };
  return resources.map(resource => (isAbsolute(resource) ? resource : join(dirname(file), resource)));
}

function parseFields(text: string): unknown {
  try {
    return parse(text, { logLevel: 'error' }) ?? {};
  } catch {
    return undefined;
  }
}

function isLocalPath(resource: unknown): resource is string {
  return typeof resource === 'string' && !REMOTE_RESOURCE.test(resource);
}
