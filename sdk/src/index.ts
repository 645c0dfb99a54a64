export { Api, type ApiOptions, type FeedChange, type Settings, type UserId } from './api.js';
export { Client, connect, type ClientOptions } from './client.js';
export type { WatchedPresence } from './stale.js';
export { PresenceError } from './errors.js';
export type * from './explanation.js';
export * from './protocol.js';
export type { State, Status } from './state.js';
export type { TokenSource } from './tokens.js';
export { version } from './version.js';
