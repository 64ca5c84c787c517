/** The parts of a drill's text that its report, its progress and its errors share. */
import { stripVTControlCharacters } from 'node:util';
import { escapeLine } from '../../base/escape.js';
import { INCIDENT_NAMES } from '../../base/incidents.js';

const NAME_WIDTH = Math.max(...INCIDENT_NAMES.map(({ length }) => length)) + 2;
/** A program can have thousands of watches or keys. The JSON has all. */
const ITEMS_SHOWN = 5;
/** A line of a JSON log must not fill the screen. */
const LINE_LENGTH_MAX = 300;

export function formatRow(name: string, text: string): string {
  return name.padEnd(NAME_WIDTH) + text;
}

/** Returns a title and its indented lines; nothing if there are no lines. */
export function formatSection(title: string, lines: readonly string[]): string[] {
  const format = (line: string): string => {
    const text = stripVTControlCharacters(line).replaceAll('\t', ' ');
    return `    ${escapeLine(text.slice(0, LINE_LENGTH_MAX))}${text.length > LINE_LENGTH_MAX ? '…' : ''}`;
  };
  return lines.length === 0 ? [] : [`  ${title}:`, ...lines.map(format)];
}

export function shorten(items: readonly string[]): readonly string[] {
  return items.length > ITEMS_SHOWN
    ? [...items.slice(0, ITEMS_SHOWN), `and ${items.length - ITEMS_SHOWN} more`]
    : items;
}

export function formatNames(names: readonly string[]): string {
  return escapeLine(shorten(names).join(', ')) || 'none';
}
