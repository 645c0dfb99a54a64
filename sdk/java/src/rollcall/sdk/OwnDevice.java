package rollcall.sdk;

import com.google.gson.JsonObject;

/** Keeps the node informed of the device's state and of its use. */
final class OwnDevice {
  private static final long REPORT_USE_EVERY_MS = 10_000;

  private final Context context;
  private final Errand publish;
  private final Errand use;
  private final Pace useReports;

  private Availability availability; // null in a client that only watches
  private PresenceActivity activity; // null for the availability's own
  private long usedAt = System.currentTimeMillis(); // the monotonic clock stops while a phone sleeps

  OwnDevice(Context context) {
    this.context = context;
    publish = new Errand(context.loop);
    use = new Errand(context.loop);
    useReports = new Pace(context.loop, REPORT_USE_EVERY_MS, 2);
  }

  boolean hasState() {
    return availability != null;
  }

  void set(Availability availability, PresenceActivity activity) {
    this.availability = availability;
    this.activity = activity;
    usedAt = System.currentTimeMillis();
    publish.request();
  }

  void used() {
    usedAt = System.currentTimeMillis();
    use.request();
  }

  /** Publishes the state again, because the node may lack it. */
  void repeat() {
    publish.request();
  }

  void repeatAfter(long delayMs) {
    publish.requestAfter(delayMs);
  }

  /** Begins a connection. A device in the background says nothing, since it would show as present for a moment. */
  void greet(JsonObject hello, boolean present) {
    publish.reset(!present);
    use.reset(false);
    if (present && hasState()) {
      describe(hello);
    }
  }

  void send(Connection connection) {
    if (!hasState()) {
      return;
    }
    if (publish.begin(connection.frames)) {
      JsonObject frame = Json.frame("publish");
      frame.addProperty("source", "client");
      frame.addProperty("sentAt", context.time.micros());
      describe(frame);
      connection.request(frame, (answer, refusal) -> finish(publish, refusal));
    }
    if (use.begin(useReports)) {
      JsonObject frame = Json.frame("activity");
      frame.addProperty("active", true);
      connection.request(frame, (answer, refusal) -> finish(use, refusal));
    }
  }

  private void describe(JsonObject frame) {
    frame.addProperty("availability", availability.toString());
    if (activity != null) {
      frame.addProperty("activity", activity.toString());
    }
    frame.addProperty("idleMs", Math.max(0, System.currentTimeMillis() - usedAt));
  }

  private void finish(Errand errand, RollcallException refusal) {
    if (!errand.finish(refusal) || refusal == null) {
      return;
    }
    if (refusal.is("no_session")) {
      repeat();
    } else {
      context.report(refusal);
    }
  }
}
