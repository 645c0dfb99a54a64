package rollcall.sdk;

import org.jetbrains.annotations.NotNull;

/** Supplies access tokens. The SDK keeps a token until shortly before it expires. */
@FunctionalInterface
public interface TokenSource {
  /**
   * Returns a token. It may block. A {@link PresenceClient} calls it on a thread of its own, and interrupts it after 15 s.
   *
   * @param refused whether a node has refused the last token, so that a cache must be bypassed
   */
  @NotNull
  String fetch(boolean refused) throws Exception;
}
