package rollcall.sdk;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;

/** Keeps a usable token from one {@link TokenSource}, without blocking the client's thread. */
final class Tokens {
  private static final long PATIENCE_MS = 15_000;

  /** The least time between two renewals, since a source may keep returning a token that is nearly expired. */
  private static final long RENEW_AGAIN_MS = 5_000;

  private final Context context;
  private final TokenSource source;
  private final Listener<RollcallException> onFailure;

  private Token token; // null before the first one, and after a refusal
  private boolean refused;
  private boolean outdated;
  private int failures; // failed calls and refused tokens in a row
  private long notBefore;
  private FutureTask<Token> call;
  private long callEnds;

  Tokens(Context context, TokenSource source, Listener<RollcallException> onFailure) {
    this.context = context;
    this.source = source;
    this.onFailure = onFailure;
  }

  /** Returns the token to use, or null if there is none yet. It asks the source for a new one when that is due. */
  String current() {
    if (call != null) {
      collect();
    }
    if (call == null && needsAnother() && context.loop.reached(notBefore)) {
      ask();
    }
    // A new connection waits for a renewal that is under way, because the old token may have expired long ago.
    return token == null || call != null && failures == 0 ? null : token.text;
  }

  /** Records that the present token still works, but should be replaced. */
  void outdate() {
    outdated = true;
    context.loop.wake();
  }

  /** Like {@link #outdate}, without a pause, and without a call under way that may predate the change. */
  void renewNow() {
    cancel();
    notBefore = 0;
    outdate();
  }

  void accepted() {
    failures = 0;
  }

  void refused(String text) {
    if (token == null || !token.text.equals(text)) {
      return; // it has been replaced already
    }
    token = null;
    refused = true;
    notBefore = failures == 0 ? 0 : context.loop.now() + Servers.backOffMs(failures);
    failures++;
    context.loop.wake();
  }

  void cancel() {
    if (call != null) {
      call.cancel(true);
      context.fetchers.remove(call);
      call = null;
    }
  }

  private boolean needsAnother() {
    if (token == null || outdated) {
      return true;
    }
    long leftMs = Math.min(token.renewAt - context.time.millis(), Integer.MAX_VALUE);
    return context.loop.reached(context.loop.now() + leftMs);
  }

  private void ask() {
    boolean afterRefusal = refused;
    call =
        new FutureTask<Token>(() -> new Token(source.fetch(afterRefusal))) {
          @Override
          protected void done() {
            context.loop.wake();
          }
        };
    callEnds = context.loop.now() + PATIENCE_MS;
    context.loop.wake();
    try {
      context.fetchers.execute(call);
    } catch (RejectedExecutionException e) {
      fail(new RollcallException("no_token", "too many calls of token sources are waiting"));
    }
  }

  private void collect() {
    if (!call.isDone()) {
      if (context.loop.reached(callEnds)) {
        fail(new RollcallException("no_token", "the token source has not returned for 15 s"));
      }
      return;
    }
    try {
      token = call.get();
    } catch (ExecutionException | InterruptedException e) { // a finished task does not wait, so nothing interrupts it
      fail(new RollcallException("no_token", "the token source has failed", e.getCause()));
      return;
    }
    call = null;
    refused = false;
    outdated = false;
    notBefore = context.loop.now() + RENEW_AGAIN_MS;
  }

  private void fail(RollcallException error) {
    cancel();
    notBefore = context.loop.now() + Servers.backOffMs(failures);
    failures++;
    onFailure.on(error);
  }
}
