package rollcall.sdk;

/** Keeps one kind of frame below the rate that a node allows. */
final class Pace {
  private final Loop loop;
  private final long intervalMs;
  private final int burst;
  private long paidUntil;

  Pace(Loop loop, long intervalMs, int burst) {
    this.loop = loop;
    this.intervalMs = intervalMs;
    this.burst = burst;
  }

  /** Reports whether a frame may be sent now, and counts it if so. */
  boolean take() {
    if (!loop.reached(paidUntil - (burst - 1) * intervalMs)) {
      return false;
    }
    paidUntil = Math.max(paidUntil, loop.now()) + intervalMs;
    return true;
  }
}
