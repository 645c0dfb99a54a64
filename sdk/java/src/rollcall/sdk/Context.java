package rollcall.sdk;

import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** What the parts of one client share. */
final class Context {
  private static final int FETCHING_THREADS = 4;
  private static final int WAITING_FETCHES = 256; // twice the rooms of a connection

  /** Guards all parts. No code of the app runs under it, and nothing blocks. */
  final Object lock = new Object();

  final Loop loop = new Loop();
  final ClusterTime time = new ClusterTime();
  final Callbacks callbacks;
  final ThreadPoolExecutor fetchers =
      new ThreadPoolExecutor(
          FETCHING_THREADS, FETCHING_THREADS, 5, TimeUnit.SECONDS, new ArrayBlockingQueue<>(WAITING_FETCHES), Context::fetcher);

  private final Listener<RollcallException> onError;

  Context(Executor executor, Listener<RollcallException> onError) {
    this.callbacks = new Callbacks(executor, loop);
    this.onError = onError;
    fetchers.allowCoreThreadTimeOut(true);
  }

  private static Thread fetcher(Runnable work) {
    Thread thread = new Thread(work, "rollcall token");
    thread.setDaemon(true); // a token source may ignore its interruption
    return thread;
  }

  /** Tells the app of an error that no call of it is waiting for. */
  void report(RollcallException error) {
    callbacks.post("error " + error.getCode(), () -> onError.on(error));
  }
}
