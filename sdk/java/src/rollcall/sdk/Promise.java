package rollcall.sdk;

import java.util.concurrent.CompletableFuture;

/** The result of a call that the app may wait for. */
final class Promise {
  final CompletableFuture<Void> future;

  private final Loop loop;
  private final long patienceMs;
  private long deadline; // 0 until the client's thread has seen the call

  Promise(Loop loop, long patienceMs, CompletableFuture<Void> future) {
    this.future = future;
    this.loop = loop;
    this.patienceMs = patienceMs;
    loop.wake();
  }

  boolean isOverdue() {
    if (deadline == 0) {
      deadline = loop.now() + patienceMs;
    }
    return loop.reached(deadline);
  }

  /**
   * Completes the future, with an error unless that is null. This happens in the common pool: what the app has attached must not
   * hold up the client's thread, and the thread of the app's executor may be the one that waits.
   */
  void settle(RollcallException error) {
    CompletableFuture.runAsync(
        () -> {
          if (error == null) {
            future.complete(null);
          } else {
            future.completeExceptionally(error);
          }
        });
    loop.wake();
  }
}
