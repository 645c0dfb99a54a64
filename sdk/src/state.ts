// The state of a client's connection, as an app sees it.

import type { PresenceError } from './errors.js';

export type Status = 'connecting' | 'connected' | 'waiting' | 'background' | 'ended';

export interface State {
  status: Status;
  /** While `connected`: the previous session was resumed, so no update was missed. */
  resumed?: boolean;
  /** While `waiting`: when the next attempt begins, in Unix ms. */
  retryAt?: number;
  /** Why the last connection or attempt ended. */
  error?: PresenceError;
  /** The token's user, known after the first connection. */
  user?: string;
  /** That user's name, if the identity provider uses names. */
  userName?: string;
  /** That user's tenant. */
  tenant?: string;
  /** The id under which operators find this device. */
  endpoint?: string;
  /** The address of the node. */
  server?: string;
}
