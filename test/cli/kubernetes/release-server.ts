/** A loopback server with an index and archives in the format of envtest's releases. */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { packTar, type TarHeader } from 'modern-tar';
import { RELEASE_PLATFORM } from '../../../src/kubernetes/binaries/store.js';

export type Entry = Omit<TarHeader, 'size'> & { readonly body?: Uint8Array };

/** Incompressible, so that an archive can be cut in the middle. */
export const API_SERVER = randomBytes(200_000);

const RELEASE_ENTRIES: readonly Entry[] = [
  { name: 'controller-tools/envtest/', type: 'directory' },
  { name: 'controller-tools/envtest/kube-apiserver', body: API_SERVER },
  { name: 'controller-tools/envtest/kubectl', body: Buffer.from('kubectl') },
  { name: 'controller-tools/envtest/etcd', body: Buffer.from('etcd') },
];

export async function createArchive(entries = RELEASE_ENTRIES): Promise<Buffer> {
  const files = entries.map(({ body = new Uint8Array(), ...header }) => ({
    header: { ...header, size: body.length },
    body,
  }));
  return gzipSync(await packTar(files));
}

export class ReleaseServer {
  /** The path of each request. */
  readonly requests: string[] = [];
  indexUrl = '';
  index = 'releases:\n';
  /** Each sends the body of one archive request. Later requests are served normally. */
  readonly faults: ((response: ServerResponse, body: Buffer) => void)[] = [];
  readonly #archives = new Map<string, Buffer>();

  static async start(t: TestContext): Promise<ReleaseServer> {
    const releases = new ReleaseServer();
    const server = createServer(({ url = '' }, response) => releases.#serve(url, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    releases.indexUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}/index.yaml`;
    return releases;
  }

  /** Its link redirects, as GitHub's do. */
  add(version: string, archive: Buffer, { hashed = archive, platform = RELEASE_PLATFORM } = {}): void {
    this.#archives.set(`/files/${version}`, archive);
    this.index += `  v${version}:
    envtest-v${version}-${platform}.tar.gz:
      hash: ${createHash('sha512').update(hashed).digest('hex')}
      selfLink: links/${version}\n`;
  }

  #serve(path: string, response: ServerResponse): void {
    if (path.startsWith('/links/'))
      return void response.writeHead(302, { location: path.replace('links', 'files') }).end();
    this.requests.push(path);
    if (path === '/index.yaml') return void response.end(this.index);
    const body = this.#archives.get(path);
    if (body === undefined) return void response.writeHead(404).end();
    response.setHeader('content-length', body.length);
    const fault = this.faults.shift();
    if (fault === undefined) response.end(body);
    else fault(response, body);
  }
}
