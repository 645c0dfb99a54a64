package rollcall.sdk;

import com.google.gson.JsonObject;
import java.io.Closeable;
import java.io.IOException;
import java.net.URLEncoder;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import okhttp3.Call;
import okhttp3.Response;
import okio.BufferedSource;
import org.jetbrains.annotations.NotNull;

/**
 * Reads every visible change at least once. After a switch to another node about a minute of changes is repeated, so a reader that
 * keeps the current state must compare {@link Presence#getVersion versions}.
 */
public final class Feed implements Closeable {
  /** Begins at the oldest change within reach. */
  public static final @NotNull String START = "start";

  private static final long LONGEST_LINE = 128 << 10;

  /** Its methods run on the thread that calls {@link #follow}, and the feed waits for them. */
  @FunctionalInterface
  public interface Listener {
    void onChange(@NotNull Change change);

    /** Gets the value to save for {@link Backend#feed}, after each change and whenever the feed has advanced without one. */
    default void onCheckpoint(@NotNull String checkpoint) {}

    /**
     * Is called when changes may be missing. Read the users' presence here: the feed continues from a point before this call. The
     * default ends the feed with the code {@code resync}.
     */
    default void onResync() {
      throw new RollcallException("resync", "changes may be missing: read the users' presence again in onResync");
    }
  }

  private final Nodes nodes;
  private final CountDownLatch closed = new CountDownLatch(1);
  private volatile Call call;

  // Only the thread in follow uses these.
  private String after;
  private boolean missesChanges; // and the listener has not been told
  private boolean answered; // a node has sent a line, so the settings are right
  private int failures;
  private boolean renewed; // the last attempt was refused for its token

  Feed(Nodes nodes, String after) {
    this.nodes = nodes;
    this.after = after;
  }

  /**
   * Passes the changes to the listener until {@link #close}. It outlasts lost connections, restarts and expired tokens. It throws
   * what the listener throws, and a {@link RollcallException} after a lasting refusal or an interruption. Another call then continues
   * after the last change that was handled.
   */
  public synchronized void follow(@NotNull Listener listener) {
    while (!isClosed()) {
      Nodes.Attempt attempt;
      try {
        attempt = nodes.new Attempt();
      } catch (RollcallException e) {
        if (!answered || !e.is("no_token")) {
          throw e;
        }
        pause(e, Servers.backOffMs(failures));
        continue;
      }
      RollcallException error = read(attempt, listener);
      if (isClosed()) {
        return;
      }
      if (error.is("resync")) {
        missesChanges = true;
        after = null;
      } else if (!attempt.recover(error) || error.needsToken() && renewed) {
        throw error;
      }
      renewed = error.needsToken();
      pause(error, nodes.waitMs(error, failures));
    }
  }

  /** Makes {@link #follow} return. It may be called from any thread, and by the listener. */
  @Override
  public void close() {
    closed.countDown();
    Call open = call;
    if (open != null) {
      open.cancel();
    }
  }

  private boolean isClosed() {
    return closed.getCount() == 0;
  }

  private void pause(RollcallException error, long waitMs) {
    Callbacks.LOG.warning("the change feed is interrupted: " + error.getMessage());
    failures++;
    try {
      closed.await(waitMs, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      throw Nodes.interrupted();
    }
  }

  /** Reads one answer, and returns the error that has ended it, or null after {@link #close}. Only the listener's exceptions are thrown. */
  private RollcallException read(Nodes.Attempt attempt, Listener listener) {
    Response response;
    try {
      String position = after == null ? "" : "&after=" + URLEncoder.encode(after, "UTF-8");
      call = nodes.endless.newCall(attempt.request("/v1/changes?checkpoints=true&follow=true" + position, null).build());
      if (isClosed()) {
        return null;
      }
      response = attempt.open(call);
    } catch (IOException e) {
      return attempt.unanswered(e);
    } catch (RollcallException e) {
      return e;
    }
    BufferedSource lines = response.body().source();
    lines.timeout().timeout(Math.max(10, Http.number(response, "Rollcall-Max-Silence")), TimeUnit.SECONDS);
    try {
      while (!isClosed()) {
        JsonObject line;
        try {
          String text = lines.readUtf8LineStrict(LONGEST_LINE);
          line = text.isEmpty() ? new JsonObject() : Json.parse(text);
        } catch (IOException e) {
          return attempt.unanswered(e);
        }
        if (line.has("error")) {
          return RollcallException.from(Json.object(line, "error"));
        }
        take(line, listener);
      }
      return null;
    } finally {
      call.cancel(); // closing alone would wait for the end of the answer
      response.close();
    }
  }

  private void take(JsonObject line, Listener listener) {
    answered = true;
    renewed = false;
    failures = 0;
    if (!line.has("token")) {
      return; // it only keeps the connection alive
    }
    if (missesChanges) {
      // Only now is there a point from which to continue, which is before all that the listener reads.
      listener.onResync();
      missesChanges = false;
    }
    if (line.has("item")) {
      listener.onChange(new Change(line));
    }
    after = Json.text(line, "token");
    listener.onCheckpoint(after);
  }
}
