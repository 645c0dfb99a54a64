package rollcall.sdk;

import com.google.gson.JsonObject;
import java.net.ProtocolException;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;
import okhttp3.WebSocket;
import okhttp3.WebSocketListener;

/** One WebSocket. OkHttp's thread passes its events to the client's thread, and waits while that is behind. */
final class Socket extends WebSocketListener {
  /** The code of a connection that has ended without a close frame. */
  static final int BROKEN = 1006;

  static final int NORMAL = 1000;
  private static final int WAITING_EVENTS = 64;

  interface Handler {
    void onOpen();

    void onFrame(JsonObject frame, int size);

    void onEnd(int code, RollcallException cause);
  }

  private final Loop loop;
  private final Handler handler;
  private final HttpUrl server;
  private final BlockingQueue<Runnable> events = new ArrayBlockingQueue<>(WAITING_EVENTS);
  private WebSocket socket;
  private volatile boolean dropped;

  Socket(Loop loop, HttpUrl server, Handler handler) {
    this.loop = loop;
    this.server = server;
    this.handler = handler;
  }

  void open(OkHttpClient http) {
    socket = http.newWebSocket(new Request.Builder().url(server.newBuilder().addPathSegments("v1/stream").build()).build(), this);
  }

  /** Passes the waiting events to the handler. */
  void drain() {
    for (int waiting = events.size(); waiting > 0 && !dropped; waiting--) {
      events.remove().run();
    }
  }

  void send(JsonObject frame) {
    socket.send(frame.toString()); // it fails only on a socket whose end is about to be reported
  }

  /** Ends the connection with a close frame. The handler gets no more events. */
  void close() {
    silence();
    socket.close(NORMAL, null);
  }

  /** Ends the connection without waiting for a node that may hang. */
  void abort() {
    silence();
    socket.cancel();
  }

  private void silence() {
    dropped = true;
    events.clear(); // frees OkHttp's thread if it waits
  }

  private void pass(Runnable event) {
    if (dropped) {
      return;
    }
    try {
      events.put(event);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt(); // OkHttp's next read fails, and the pings notice that
    }
    loop.wake();
  }

  private void end(int code, RollcallException cause) {
    pass(() -> handler.onEnd(code, cause));
  }

  @Override
  public void onOpen(WebSocket unused, Response response) {
    pass(handler::onOpen);
  }

  @Override
  public void onMessage(WebSocket unused, String text) {
    try {
      JsonObject frame = Json.parse(text);
      pass(() -> handler.onFrame(frame, text.length()));
    } catch (ProtocolException e) {
      end(BROKEN, new RollcallException("no_answer", server.toString(), e));
    }
  }

  @Override
  public void onClosing(WebSocket unused, int code, String reason) {
    end(code, new RollcallException("closed", server + " has closed the connection with " + code + " " + reason));
  }

  @Override
  public void onFailure(WebSocket unused, Throwable cause, Response response) {
    if (response == null) {
      end(BROKEN, new RollcallException("no_answer", server.toString(), cause));
    } else {
      end(BROKEN, Http.refusal(response));
    }
  }
}
