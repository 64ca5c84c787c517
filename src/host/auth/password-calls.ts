/**
 * Calls that carry a password. The member stores the users, and task threads hash and compare passwords. Passwords are
 * sent nowhere else.
 *
 *     Authenticate   member: the user's hash -> task: compare -> member: a token, through the log
 *                    If users have changed meanwhile, it starts again.
 *     UserAdd, UserChangePassword   task: hash -> the member's call, with the hash instead of the password
 */
import { randomInt } from 'node:crypto';
import { utf8Encode } from '../../base/bytes.js';
import { ProtoError } from '../../base/proto.js';
import type { CallOptions } from '../../client/channel.js';
import { EtcdError } from '../../client/channel.js';
import { errorFromCode, hasEtcdMessage } from '../../client/errors.js';
import { decodeAuthenticated, decodePasswordInfo, encodeAuthenticate } from '../../transport/authentication.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import {
  type CallContext,
  callMember,
  checkAdmission,
  createEtcdError,
  type RequestPort,
  SERVER_CONTEXT,
} from '../member/call.js';
import type { HostAuth } from './host-auth.js';
import { comparePassword, hashPassword } from './passwords.js';

/** Limits log output, because an unauthenticated client can send a 1 MB user name. */
const LOGGED_NAME_LENGTH_MAX = 256;

type PasswordMethod = typeof Method.Authenticate | typeof Method.UserAdd | typeof Method.UserChangePassword;

export function isPasswordMethod(method: Method): method is PasswordMethod {
  return method === Method.Authenticate || method === Method.UserAdd || method === Method.UserChangePassword;
}

/** Serves a password call and resolves with the encoded response. Rejects with EtcdError or the signal's reason. */
export async function passwordCall(
  auth: HostAuth,
  port: RequestPort,
  method: PasswordMethod,
  request: Uint8Array,
  options: CallOptions,
  context: CallContext,
): Promise<Uint8Array> {
  try {
    if (method === Method.Authenticate) {
      return await unlessStopping(port, authenticate(auth, port, request, options, context));
    }
    const hashed = await withHash(auth, method, request, options.signal, context.source).catch(async error => {
      throw (await checkAdmission(port, context.requireLeader === true, options)) ?? error;
    });
    return await callMember(port, method, hashed, options, context);
  } catch (error) {
    throw error instanceof ProtoError ? createEtcdError(EtcdErrorCode.Undecodable, error.message) : error;
  }
}

/**
 * Returns the response to a login unless the member is stopping, because the restarted member would reject the token.
 * The error is deliberately unknown to etcd's client, which gives up after known errors but retries this one.
 */
async function unlessStopping(port: RequestPort, pending: Promise<Uint8Array>): Promise<Uint8Array> {
  try {
    const response = await pending;
    if (!port.leaving) return response;
  } catch (error) {
    if (!port.leaving && !hasEtcdMessage(error, EtcdErrorCode.Stopped)) throw error;
  }
  throw new EtcdError(GrpcCode.Unavailable, 'kvorum: the server is stopping');
}

async function authenticate(
  { tokens, users, log }: HostAuth,
  port: RequestPort,
  request: Uint8Array,
  options: CallOptions,
  { requireLeader = false, source }: CallContext,
): Promise<Uint8Array> {
  const { name, password } = decode('etcdserverpb.AuthenticateRequest', request);
  const context: CallContext = { ...SERVER_CONTEXT, requireLeader };
  for (;;) {
    const info = decodePasswordInfo(await callMember(port, Method.AuthPassword, utf8Encode(name), options, context));
    if (!info.enabled) throw errorFromCode(EtcdErrorCode.AuthNotEnabled);
    if (info.noPassword) throw logFailedLogin(log, name, EtcdErrorCode.NoPasswordUser);
    const matches = info.hash !== '' && (await comparePassword(password, info.hash, options.signal, source));
    if (!matches) throw logFailedLogin(log, name, EtcdErrorCode.AuthFailed);
    if (tokens?.canSign === false) throw errorFromCode(EtcdErrorCode.VerifyOnlyKey);
    const prefix = tokens === undefined ? tokenPrefix() : '';
    try {
      const login = encodeAuthenticate(info.revision, name, prefix);
      const reply = await callMember(port, Method.Authenticate, login, options, context);
      const { revision, response } = decodeAuthenticated(reply);
      const token = tokens === undefined ? response.token : await tokens.sign(name, revision);
      if (tokens === undefined) users?.add(token, name);
      return encode('etcdserverpb.AuthenticateResponse', { ...response, token });
    } catch (error) {
      // Users have changed since the password was compared.
      if (!hasEtcdMessage(error, EtcdErrorCode.AuthOldRevision)) throw error;
    }
  }
}

/** Logs a failed login with etcd's message and returns its error. */
function logFailedLogin(log: HostAuth['log'], userName: string, code: EtcdErrorCode): EtcdError {
  const error = errorFromCode(code);
  const user = userName.slice(0, LOGGED_NAME_LENGTH_MAX);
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
  // As in etcd, a hash from the client is accepted if there is no password. The member rejects an empty one.
  const hash = password === '' ? hashedPassword : await hashPassword(password, bcryptCost, signal, source);
  return encode('etcdserverpb.AuthUserChangePasswordRequest', { name, hashedPassword: hash });
}

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const TOKEN_PREFIX_LETTERS = 16;

/** The random part of a simple token. */
function tokenPrefix(): string {
  return Array.from({ length: TOKEN_PREFIX_LETTERS }, () => LETTERS[randomInt(LETTERS.length)]).join('');
}
