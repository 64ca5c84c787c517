/**
 * The calls with a password. The member knows the users, and task threads hash and compare passwords. Passwords go
 * nowhere else.
 *
 *     Authenticate   member: the user's hash -> task: compare -> member: a token, through the log
 *                    If users have changed meanwhile, it starts again.
 *     UserAdd, UserChangePassword   task: hash -> the member's call, with the hash instead of the password
 */
import { randomInt } from 'node:crypto';
import { utf8Encode } from '../../base/bytes.js';
import type { CallOptions } from '../../client/channel.js';
import { EtcdError } from '../../client/channel.js';
import { errorFromCode } from '../../client/errors.js';
import { decodeAuthenticated, decodePasswordInfo, encodeAuthenticate } from '../../transport/authentication.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { ProtoError } from '../../wire/proto.js';
import { decode, encode } from '../../wire/schema.js';
import { type AskedPort, askMember, type CallContext, failure, isError, serverContext } from '../member/call.js';
import type { HostAuth } from './host-auth.js';
import { comparePassword, hashPassword } from './passwords.js';

/** Anyone may try to log in with a name of a megabyte. */
const loggedNameLengthMax = 256;

type PasswordMethod = typeof Method.Authenticate | typeof Method.UserAdd | typeof Method.UserChangePassword;

export function isPasswordMethod(method: Method): method is PasswordMethod {
  return method === Method.Authenticate || method === Method.UserAdd || method === Method.UserChangePassword;
}

/** Answers such a call with the encoded response. Rejects with EtcdError or the signal's reason. */
export async function passwordCall(
  auth: HostAuth,
  port: AskedPort,
  method: PasswordMethod,
  request: Uint8Array,
  options: CallOptions,
  context: CallContext,
): Promise<Uint8Array> {
  try {
    if (method === Method.Authenticate) {
      return await unlessLeaving(port, authenticate(auth, port, request, options, context));
    }
    const hashed = await withHash(auth, method, request, options.signal, context.source);
    return await askMember(port, method, hashed, options, context);
  } catch (error) {
    throw error instanceof ProtoError ? failure(EtcdErrorCode.Undecodable, error.message) : error;
  }
}

/**
 * Returns the answer to a login, unless the member is being stopped. The token would end with the member, and the
 * restarted server would refuse it. The error is one that etcd's client does not know, because it gives up after known
 * ones: so it logs in again.
 */
async function unlessLeaving(port: AskedPort, answer: Promise<Uint8Array>): Promise<Uint8Array> {
  try {
    const response = await answer;
    if (!port.leaving) return response;
  } catch (error) {
    if (!port.leaving && !isError(error, EtcdErrorCode.Stopped)) throw error;
  }
  throw new EtcdError(GrpcCode.Unavailable, 'kvorum: the server is stopping');
}

async function authenticate(
  { tokens, log }: HostAuth,
  port: AskedPort,
  request: Uint8Array,
  options: CallOptions,
  { requireLeader = false, source }: CallContext,
): Promise<Uint8Array> {
  const { name, password } = decode('etcdserverpb.AuthenticateRequest', request);
  const context: CallContext = { ...serverContext, requireLeader };
  for (;;) {
    const facts = decodePasswordInfo(await askMember(port, Method.AuthPassword, utf8Encode(name), options, context));
    if (!facts.enabled) throw errorFromCode(EtcdErrorCode.AuthNotEnabled);
    if (facts.noPassword) throw refused(log, name, EtcdErrorCode.NoPasswordUser);
    const isRight = facts.hash !== '' && (await comparePassword(password, facts.hash, options.signal, source));
    if (!isRight) throw refused(log, name, EtcdErrorCode.AuthFailed);
    if (tokens?.canSign === false) throw errorFromCode(EtcdErrorCode.VerifyOnlyKey);
    const prefix = tokens === undefined ? tokenPrefix() : '';
    try {
      const login = encodeAuthenticate(facts.revision, name, prefix);
      const reply = await askMember(port, Method.Authenticate, login, options, context);
      const { revision, response } = decodeAuthenticated(reply);
      const token = tokens === undefined ? response.token : await tokens.sign(name, revision);
      return encode('etcdserverpb.AuthenticateResponse', { ...response, token });
    } catch (error) {
      // Users have changed since the password was compared.
      if (!isError(error, EtcdErrorCode.AuthOldRevision)) throw error;
    }
  }
}

/** The error for a failed login, which is logged in etcd's words. */
function refused(log: HostAuth['log'], userName: string, code: EtcdErrorCode): EtcdError {
  const error = errorFromCode(code);
  const user = userName.slice(0, loggedNameLengthMax);
  log.warn({ user, error: error.message.replace('etcdserver:', 'auth:') }, 'invalid authentication was requested');
  return error;
}

/** Returns the request with a hash instead of the password. A user without a password has neither. */
async function withHash(
  { bcryptCost }: HostAuth,
  method: PasswordMethod,
  request: Uint8Array,
  signal: AbortSignal | undefined,
  source: number | undefined,
): Promise<Uint8Array> {
  if (method === Method.UserAdd) {
    const { name, password, options } = decode('etcdserverpb.AuthUserAddRequest', request);
    const hashedPassword =
      options?.no_password === true ? '' : await hashPassword(password, bcryptCost, signal, source);
    return encode('etcdserverpb.AuthUserAddRequest', { name, ...(options && { options }), hashedPassword });
  }
  const { name, password, hashedPassword } = decode('etcdserverpb.AuthUserChangePasswordRequest', request);
  // As in etcd, a hash from the client is accepted if there is no password. The member refuses an empty one.
  const hash = password === '' ? hashedPassword : await hashPassword(password, bcryptCost, signal, source);
  return encode('etcdserverpb.AuthUserChangePasswordRequest', { name, hashedPassword: hash });
}

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const tokenPrefixLetters = 16;

/** The random part of a simple token. */
function tokenPrefix(): string {
  return Array.from({ length: tokenPrefixLetters }, () => letters[randomInt(letters.length)]).join('');
}
