/**
 * Rollcall's SDK for Android and the JVM. An app begins with {@link rollcall.sdk.PresenceClient}, and a backend with
 * {@link rollcall.sdk.TokenSigner} and {@link rollcall.sdk.Backend}. All classes may be used from any thread.
 */
package rollcall.sdk;
