package rollcall.sdk;

import com.google.gson.JsonObject;
import java.util.List;
import okhttp3.HttpUrl;

/** Decides where and when a client connects. It tries all addresses before each wait. */
final class Route {
  private static final long CONNECT_MS = 3_000;
  private static final long LONGEST_MOVE_DELAY_MS = 30_000;

  /** A client that is sent on again within this time backs off. */
  private static final long SETTLED_MS = 10_000;

  private final Loop loop;
  private final List<HttpUrl> servers;
  private int index;
  private HttpUrl hint; // the address that a leaving node has named, until it fails
  private int tried; // addresses that have failed in this round
  private long askedMs; // the shortest wait that one of them has asked for
  private int rounds; // that have failed in a row
  private long notBefore;
  private long settledAt;

  Route(Loop loop, List<HttpUrl> servers) {
    this.loop = loop;
    this.servers = servers;
  }

  HttpUrl address() {
    return hint != null ? hint : servers.get(index);
  }

  boolean isDue() {
    return loop.reached(notBefore);
  }

  /** Returns the time for the handshake, and again for the welcome. It grows, so that a slow network is not given up. */
  long patienceMs() {
    return CONNECT_MS << Math.max(0, Math.min(rounds - 1, 2));
  }

  /** Ends the wait, because the app knows that the situation has changed. */
  void hurry() {
    notBefore = 0;
    loop.wake();
  }

  /** Records that a connection has worked, so that the waits begin anew. */
  void served() {
    rounds = 0;
    tried = 0;
  }

  /** Plans another attempt at the same address, where the stream can be resumed. */
  void retry(long leastWaitMs) {
    notBefore = loop.now() + leastWaitMs + Servers.backOffMs(rounds);
    rounds++;
    tried = 0;
  }

  /** Plans an attempt at the next address, after a node has stopped answering. */
  void leave() {
    advance();
    retry(0);
  }

  /** Records an attempt that got no welcome. */
  void failed(long retryAfterMs) {
    if (hint != null) {
      hint = null;
      return;
    }
    advance();
    askedMs = tried == 0 ? retryAfterMs : Math.min(askedMs, retryAfterMs);
    tried++;
    if (tried == servers.size()) {
      retry(askedMs);
    }
  }

  /** Follows a {@code going_away} notice. */
  void move(JsonObject notice) {
    boolean secure = address().isHttps();
    advance();
    HttpUrl named = HttpUrl.parse(Json.text(notice, "url"));
    if (named != null && (named.isHttps() || !secure)) {
      hint = named;
    }
    long delayMs = Math.max(0, Math.min(Json.number(notice, "delayMs"), LONGEST_MOVE_DELAY_MS));
    if (loop.now() < settledAt) {
      retry(delayMs);
    } else {
      notBefore = loop.now() + delayMs;
    }
    settledAt = notBefore + SETTLED_MS;
  }

  private void advance() {
    if (hint == null) {
      index = (index + 1) % servers.size();
    }
    hint = null;
  }
}
