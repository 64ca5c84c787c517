/** Shrinks screenshots with sharp, which the first call installs into node_modules/.cache. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { cacheFolder, installPackages } from './install.js';

/** The part of sharp's API that is used here. Its own types are absent until it is installed. */
type Sharp = (image: Buffer) => {
  png(options: { palette: boolean; dither: number; quality: number; compressionLevel: number }): {
    toBuffer(): Promise<Buffer>;
  };
};

let sharp: Sharp | undefined;

/** Returns the image with at most 256 colors, which suffice for a screenshot of lines and text. */
export function withPalette(png: Buffer): Promise<Buffer> {
  sharp ??= loadSharp();
  return sharp(png).png({ palette: true, dither: 0, quality: 80, compressionLevel: 9 }).toBuffer();
}

function loadSharp(): Sharp {
  const folder = cacheFolder('sharp');
  installPackages(folder, ['sharp@0.35']);
  return createRequire(join(folder, 'package.json'))('sharp');
}
