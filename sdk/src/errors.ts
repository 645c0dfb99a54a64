import type { ErrorCode, Failure } from './protocol.js';

/** A refusal by the node, or an answer that never came. */
export class PresenceError extends Error {
  override readonly name = 'PresenceError';
  /** What went wrong; the same in every release. */
  readonly code: ErrorCode;
  /** After how long the same request may succeed; missing where waiting does not help. */
  readonly retryAfterMs?: number;
  /** The code with which the node closed the connection, if it did. */
  readonly closeCode?: number;
  /** The users who caused the error, where the others of the same list did not. */
  readonly users?: string[];

  constructor({ code, message, retryAfterMs, users }: Failure, closeCode?: number) {
    super(message);
    this.code = code;
    if (retryAfterMs) this.retryAfterMs = retryAfterMs;
    if (users) this.users = users;
    if (closeCode) this.closeCode = closeCode;
  }

  /** As it travels from tab to tab. */
  toJSON(): Failure & { closeCode?: number } {
    const { code, message, retryAfterMs, closeCode, users } = this;
    return { code, message, retryAfterMs, closeCode, ...(users && { users }) };
  }

  static from(json: Failure & { closeCode?: number }): PresenceError {
    return new PresenceError(json, json.closeCode);
  }
}

/** Any thrown value as a PresenceError. */
export function errorOf(err: unknown, code: ErrorCode): PresenceError {
  if (err instanceof PresenceError) return err;
  // Other fields of a thrown object may hold secrets.
  const message = typeof err === 'object' ? (err as Error | null)?.message ?? JSON.stringify(err, ['error', 'code', 'status']) : String(err);
  return new PresenceError({ code, message });
}

export function otherUser(): PresenceError {
  return new PresenceError({ code: 'no_token', message: "token() gave another user's token: use a new client or provider key" });
}

/** Reports whether the error is that of closing or signing out. */
export const deliberate = ({ code, closeCode }: PresenceError): boolean => code === 'ended' || closeCode === 1000;

/** Restores an error that has travelled from tab to tab. */
export function revive(error?: Failure): PresenceError | undefined {
  return error && PresenceError.from(error);
}
