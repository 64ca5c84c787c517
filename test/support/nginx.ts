/** A real nginx that forwards gRPC to one server. It is a single process, with its files in a temporary directory. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { certificates } from './certificates.js';
import { temporaryDirectory } from './directory.js';
import { packageRoot } from './package-root.js';
import { requirePeer } from './peers.js';
import { startServer } from './server.js';

interface NginxOptions {
  /** The server's address: `http://host:port`, or `https://host:port`, to which nginx presents a client certificate. */
  readonly upstream: string;
  /** Terminates TLS, and requires a client certificate. */
  readonly tls?: boolean;
  /** Further directives of the `server` block, such as `keepalive_requests 20`. */
  readonly directives?: readonly string[];
}

interface Nginx extends AsyncDisposable {
  readonly endpoint: string;
}

const START_ATTEMPTS_MAX = 5;

/** Returns the path of nginx, or undefined after the test has been skipped. Throws in CI. */
export function requireNginx(t: TestContext): string | undefined {
  const unpacked = join(packageRoot, 'node_modules', '.cache', 'nginx', 'usr', 'sbin', 'nginx');
  return existsSync(unpacked) ? unpacked : requirePeer(t, 'nginx');
}

/** Starts nginx on a free port of the loopback interface. */
export async function startNginx(program: string, options: NginxOptions): Promise<Nginx> {
  const directory = temporaryDirectory();
  const file = join(directory, 'nginx.conf');
  for (let attempt = 1; ; attempt++) {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    writeFileSync(file, await formatConfiguration(address, options));
    try {
      // nginx logs its limits after it has opened the listener.
      const server = await startServer(undefined, program, ['-e', 'stderr', '-p', directory, '-c', file], 'getrlimit');
      const stop = async () => void (await server.stop());
      return { endpoint: `${options.tls ? 'https' : 'http'}://${address}`, [Symbol.asyncDispose]: stop };
    } catch (error) {
      // Another process may have taken the port since it was found.
      if (attempt === START_ATTEMPTS_MAX || !String(error).includes('Address already in use')) throw error;
    }
  }
}

async function formatConfiguration(address: string, { upstream, tls, directives = [] }: NginxOptions): Promise<string> {
  const { protocol, host } = new URL(upstream);
  const server = [`listen ${address}${tls ? ' ssl' : ''} http2`, ...directives];
  if (tls) {
    const { ca, of } = await certificates();
    server.push(`ssl_certificate ${of.server.certFile}`, `ssl_certificate_key ${of.server.keyFile}`);
    server.push(`ssl_client_certificate ${ca.certFile}`, 'ssl_verify_client on');
  }
  if (protocol === 'https:') {
    const { certFile, keyFile } = (await certificates()).of.client;
    server.push(`grpc_ssl_certificate ${certFile}`, `grpc_ssl_certificate_key ${keyFile}`);
  }
  const temporaryPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${name};`);
  return `
    daemon off;
    master_process off;
    pid nginx.pid;
    error_log stderr notice;
    events { worker_connections 1024; }
    http {
      access_log off;
      ${temporaryPaths.join(' ')}
      upstream etcd { server ${host}; keepalive 128; }
      server {
        ${server.map(directive => `${directive};`).join(' ')}
        location / { grpc_pass ${protocol === 'https:' ? 'grpcs' : 'grpc'}://etcd; }
      }
    }`;
}
