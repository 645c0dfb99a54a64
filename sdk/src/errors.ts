import type { ErrorCode, Failure } from './protocol.js';

/** An error returned by the node, or a request that got no answer. */
export class PresenceError extends Error {
  override readonly name = 'PresenceError';
  /** Identifies the error. Codes are stable across releases. */
  readonly code: ErrorCode;
  /** How long to wait before retrying the request. Undefined if waiting does not help. */
  readonly retryAfterMs?: number;
  /** The code with which the node closed the connection, if it did. */
  readonly closeCode?: number;
  /** The users who caused the error, if only some users of a list did. */
  readonly users?: string[];

  constructor({ code, message, retryAfterMs, users }: Failure, closeCode?: number) {
    super(message);
    this.code = code;
    if (retryAfterMs) this.retryAfterMs = retryAfterMs;
    if (users) this.users = users;
    if (closeCode) this.closeCode = closeCode;
  }

  /** Returns the form in which the error is sent between tabs. */
  toJSON(): Failure & { closeCode?: number } {
    const { code, message, retryAfterMs, closeCode, users } = this;
    return { code, message, retryAfterMs, closeCode, ...(users && { users }) };
  }

  static from(json: Failure & { closeCode?: number }): PresenceError {
    return new PresenceError(json, json.closeCode);
  }
}

/** Converts any thrown value to a PresenceError. */
export function errorOf(err: unknown, code: ErrorCode): PresenceError {
  if (err instanceof PresenceError) return err;
  // Other fields of a thrown object may hold secrets.
  const message = typeof err === 'object' ? (err as Error | null)?.message ?? JSON.stringify(err, ['error', 'code', 'status']) : String(err);
  return new PresenceError({ code, message });
}

export function otherUser(): PresenceError {
  return new PresenceError({ code: 'no_token', message: "token() gave another user's token: use a new client or provider key" });
}

/** Reports whether the error results from closing the client or signing out. */
export const deliberate = ({ code, closeCode }: PresenceError): boolean => code === 'ended' || closeCode === 1000;

/** Reports whether a connection has failed for want of a valid token. */
export const tokenTrouble = (error?: PresenceError): boolean => error?.code === 'no_token' || error?.closeCode === 4401;

/** Restores an error that was received from another tab. */
export function revive(error?: Failure): PresenceError | undefined {
  return error && PresenceError.from(error);
}

/** Reports whether a node has refused a token, as opposed to what that allows. */
export const refusesToken = ({ code }: Pick<Failure, 'code'>): boolean => code === 'token_invalid' || code === 'token_expired';
