package rollcall.sdk;

import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * The clock of a client's thread. In each turn the thread does what is due. Asking for a time that has not come yet also sets
 * the alarm for it, so there are no timers to cancel. Only {@link #wake} may be called by other threads.
 */
final class Loop {
  private static final long LONGEST_SLEEP_MS = 3_600_000;

  private final BlockingQueue<Boolean> bell = new ArrayBlockingQueue<>(1);
  private final long origin = System.nanoTime();
  private long now;
  private long alarm;

  void beginTurn() {
    now = elapsed();
    alarm = now + LONGEST_SLEEP_MS;
  }

  /** Returns the time of this turn, in milliseconds since the client began. */
  long now() {
    return now;
  }

  boolean reached(long time) {
    if (time <= now) {
      return true;
    }
    alarm = Math.min(alarm, time);
    return false;
  }

  /** Causes another turn at once. */
  void wake() {
    bell.offer(true);
  }

  void sleep() throws InterruptedException {
    bell.poll(alarm - elapsed(), TimeUnit.MILLISECONDS);
  }

  private long elapsed() {
    return (System.nanoTime() - origin) / 1_000_000;
  }
}
