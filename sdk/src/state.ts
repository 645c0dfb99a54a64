// The state of a client's connection, as an app sees it.

import type { PresenceError } from './errors.js';

export type Status = 'connecting' | 'connected' | 'waiting' | 'ended';

export interface State {
  status: Status;
  /** Of `connected`: nothing was missed. */
  resumed?: boolean;
  /** Of `waiting`: when the next attempt begins, in ms since 1970. */
  retryAt?: number;
  /** Why the last connection or attempt ended. */
  error?: PresenceError;
  /** Whose token it is, known after the first connection. */
  user?: string;
  /** That user's name, where the identity provider has names. */
  userName?: string;
  /** That user's tenant. */
  tenant?: string;
  /** The id under which operators find this device. */
  endpoint?: string;
  /** The address of the node. */
  server?: string;
}
