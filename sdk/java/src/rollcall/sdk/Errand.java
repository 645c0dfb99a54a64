package rollcall.sdk;

/**
 * The duty to tell the node the newest version of one thing, such as the watch list. At most one frame is under way, so changes
 * never queue up, and an old one cannot overtake a newer one.
 */
final class Errand {
  private final Loop loop;
  private boolean due;
  private boolean underWay;
  private long notBefore;

  Errand(Loop loop) {
    this.loop = loop;
  }

  /** Records that the node lacks the newest version. */
  void request() {
    due = true;
    loop.wake();
  }

  void requestAfter(long delayMs) {
    notBefore = loop.now() + delayMs;
    request();
  }

  /** Begins anew with a connection. */
  void reset(boolean due) {
    this.due = due;
    underWay = false;
    notBefore = 0;
  }

  /** Reports whether to send a frame now. The caller must pass its answer to {@link #finish}. */
  boolean begin(Pace pace) {
    if (!due || underWay || !loop.reached(notBefore) || !pace.take()) {
      return false;
    }
    due = false;
    underWay = true;
    return true;
  }

  /** Takes the answer, and reports whether it is final. After a temporary refusal the errand is repeated. */
  boolean finish(RollcallException refusal) {
    underWay = false;
    if (refusal == null || refusal.retryAfterMs == 0) {
      return true;
    }
    requestAfter(refusal.retryAfterMs);
    return false;
  }
}
