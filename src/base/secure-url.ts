/** Whether the scheme of a URL requires TLS. */
export function isSecureUrl(url: string): boolean {
  return /^(https|unixs):/.test(url);
}
