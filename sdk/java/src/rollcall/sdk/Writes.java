package rollcall.sdk;

import com.google.gson.JsonObject;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;

/** Publishes the app's sources one after the other, and repeats them after a lost connection or a temporary refusal. */
final class Writes {
  private static final int MOST = 64;
  private static final int MOST_BYTES = 16_000;
  private static final long PATIENCE_MS = 20_000;

  private static final class Write {
    final Source source;
    final Promise promise;
    RollcallException refusal; // of the last attempt, or null

    Write(Source source, Promise promise) {
      this.source = source;
      this.promise = promise;
    }
  }

  private final Context context;
  private final Deque<Write> waiting = new ArrayDeque<>();
  private final Errand errand;

  Writes(Context context) {
    this.context = context;
    errand = new Errand(context.loop);
  }

  CompletableFuture<Void> add(Source source) {
    Promise promise = new Promise(context.loop, PATIENCE_MS, new CompletableFuture<>());
    if (source.toString().getBytes(StandardCharsets.UTF_8).length > MOST_BYTES) {
      // The node would close each connection that brings it.
      promise.settle(new RollcallException("too_large", "a source may have " + MOST_BYTES + " bytes"));
    } else if (waiting.size() == MOST) {
      promise.settle(new RollcallException("overloaded", MOST + " calls of publish are waiting already"));
    } else {
      waiting.add(new Write(source, promise));
      errand.request();
    }
    return promise.future;
  }

  boolean isEmpty() {
    return waiting.isEmpty();
  }

  void welcomed() {
    errand.reset(!isEmpty());
  }

  void send(Connection connection) {
    if (isEmpty() || !errand.begin(connection.frames)) {
      return;
    }
    Write write = waiting.element();
    JsonObject frame = write.source.toJson();
    frame.addProperty("type", "publish");
    frame.addProperty("sentAt", context.time.micros());
    write.refusal = null;
    connection.request(frame, (answer, refusal) -> finish(write, refusal));
  }

  private void finish(Write write, RollcallException refusal) {
    write.refusal = refusal;
    // A wait that the write would not outlast must not hold up the others.
    boolean hopeless = refusal != null && refusal.retryAfterMs >= PATIENCE_MS;
    if (errand.finish(hopeless ? null : refusal) && waiting.remove(write)) {
      write.promise.settle(refusal);
    }
    errand.request(); // for the next one
  }

  /** Gives up the writes that have waited too long. The cause is why the client is not connected, or null. */
  void expire(RollcallException cause) {
    for (Write write : waiting.toArray(new Write[0])) {
      if (write.promise.isOverdue()) {
        waiting.remove(write);
        write.promise.settle(write.refusal != null ? write.refusal : Session.unanswered(cause));
      }
    }
  }

  void end(RollcallException error) {
    while (!isEmpty()) {
      waiting.remove().promise.settle(error);
    }
  }
}
