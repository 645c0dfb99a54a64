package rollcall.sdk;

/** The cluster's time. It follows the wall clock, because a phone's monotonic clock stops while the phone sleeps. */
final class ClusterTime {
  private volatile long aheadMicros;

  /** Takes a time from a node. Zero means that the answer had none. */
  void learn(long micros) {
    if (micros != 0) {
      aheadMicros = micros - 1000 * System.currentTimeMillis();
    }
  }

  long micros() {
    return 1000 * System.currentTimeMillis() + aheadMicros;
  }

  long millis() {
    return micros() / 1000;
  }
}
