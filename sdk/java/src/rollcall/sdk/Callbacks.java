package rollcall.sdk;

import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.logging.Level;
import java.util.logging.Logger;

/**
 * Calls the app's listeners on its executor, one at a time and without a lock. A waiting call is replaced by a newer one with the
 * same key, so a slow listener needs no more memory than a fast one.
 */
final class Callbacks {
  static final Logger LOG = Logger.getLogger("rollcall");

  /** A task ends after this many calls, so that a main thread can draw in between. */
  private static final int CALLS_IN_A_TASK = 100;

  private final Executor executor;
  private final Loop loop;

  // Guarded by this.
  private final Map<Object, Runnable> waiting = new LinkedHashMap<>();
  private boolean scheduled;

  Callbacks(Executor executor, Loop loop) {
    this.executor = executor;
    this.loop = loop;
  }

  synchronized void post(Object key, Runnable call) {
    waiting.remove(key); // the newer call goes to the end, behind those that were posted before it
    waiting.put(key, call);
    loop.wake();
  }

  synchronized void cancel(Object key) {
    waiting.remove(key);
  }

  /** Hands the waiting calls to the executor, which may run them at once. The caller must hold no lock. */
  void flush() {
    synchronized (this) {
      if (scheduled || waiting.isEmpty()) {
        return;
      }
      scheduled = true;
    }
    try {
      executor.execute(this::run);
    } catch (RuntimeException e) {
      LOG.log(Level.WARNING, "the executor has refused a callback", e);
      unschedule();
    }
  }

  private void run() {
    try {
      for (int i = 0; i < CALLS_IN_A_TASK; i++) {
        Runnable call = next();
        if (call == null) {
          break;
        }
        try {
          call.run();
        } catch (Exception e) { // Kotlin throws checked exceptions too
          LOG.log(Level.SEVERE, "a listener has failed", e);
        }
      }
    } finally {
      unschedule();
      flush();
    }
  }

  private synchronized void unschedule() {
    scheduled = false;
  }

  private synchronized Runnable next() {
    Iterator<Runnable> calls = waiting.values().iterator();
    if (!calls.hasNext()) {
      return null;
    }
    Runnable call = calls.next();
    calls.remove();
    return call;
  }
}
