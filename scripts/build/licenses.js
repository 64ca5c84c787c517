/** Lists the packages in a bundle, with their versions and licenses. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listPackageFolders, ROOT, readManifest } from './project.js';

/**
 * Writes licences.txt.
 * @param {string} outputFolder
 * @param {readonly string[]} inputs - The files that went into the bundles of that folder.
 */
export function writeLicenses(outputFolder, inputs) {
  const sections = listPackageFolders(inputs).map(folder => {
    const { name, version, license } = readManifest(folder);
    const files = readdirSync(join(ROOT, folder)).filter(entry => /^(licen[cs]e|notice|copyrightnotice)/i.test(entry));
    const texts = files.sort().map(file => readFileSync(join(ROOT, folder, file), 'utf8').trim());
    return `${name}@${version}\n\n${texts.join('\n\n') || license}\n`;
  });
  writeFileSync(join(outputFolder, 'licences.txt'), sections.join(`\n${'-'.repeat(80)}\n\n`));
}
