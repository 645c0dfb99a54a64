package rollcall.sdk;

import com.google.gson.JsonObject;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import rollcall.sdk.Connection.Phase;
import rollcall.sdk.ConnectionState.Status;

/**
 * The life of a client over all its connections. The app's calls only record what it wants. One thread compares that with what
 * the node has been told, and it alone connects, sends and handles frames. Everything here needs the context's lock.
 */
final class Session implements Socket.Handler {
  private static final int CLOSE_TOKEN = 4401;
  private static final int CLOSE_FORBIDDEN = 4403;
  private static final int CLOSE_SUPERSEDED = 4409;
  private static final int CLOSE_TOO_MANY = 4429;
  private static final int CLOSE_GOING_AWAY = 4503;

  private static final long WAIT_AFTER_TOO_MANY_MS = 30_000;
  private static final long BACKGROUND_PATIENCE_MS = 30_000;
  private static final long SIGN_OUT_PATIENCE_MS = 10_000; // the user may be waiting

  /** For this long, a hello that got no answer may still reach a node and displace the client's own newer connection. */
  private static final long STRAY_HELLO_MS = 30_000;

  private enum Mode {
    FOREGROUND,
    BACKGROUND,
    SIGNING_OUT,
    ENDED,
  }

  final OwnDevice device;
  final WatchList list;

  private final Context context;
  private final Loop loop;
  private final OkHttpClient http;
  private final String endpoint;
  private final Device kind;
  private final Listener<ConnectionState> onState;
  private final Route route;
  private final Tokens tokens;
  private final Writes writes;
  private final Map<String, RoomEntry> rooms = new LinkedHashMap<>();
  private final Errand renewal;
  private final Errand farewell;

  private Mode mode = Mode.FOREGROUND;
  private boolean closing; // the client ends once the node has stored its parting
  private boolean quiet;
  private long backgroundUntil; // on the wall clock
  private Promise parting; // while the node has yet to store the background or the sign-out
  private Promise partingSent; // the one that this connection has sent, after which the node closes it

  private Connection connection; // or null
  private String user; // of the first welcome
  private String stream; // of the last welcome
  private long seq; // of that stream's last batch
  private long strayHelloUntil;
  private RollcallException failure; // why there is no connection
  private ConnectionState state = new ConnectionState(Status.CONNECTING, null);

  Session(
      Context context,
      OkHttpClient http,
      List<HttpUrl> servers,
      TokenSource source,
      String endpoint,
      Device kind,
      Listener<ConnectionState> onState) {
    this.context = context;
    this.http = http;
    this.endpoint = endpoint;
    this.kind = kind;
    this.onState = onState;
    loop = context.loop;
    route = new Route(loop, servers);
    tokens = new Tokens(context, source, this::tokenFailed);
    device = new OwnDevice(context);
    list = new WatchList(context);
    writes = new Writes(context);
    renewal = new Errand(loop);
    farewell = new Errand(loop);
  }

  static RollcallException unanswered(RollcallException cause) {
    String message = "no node has confirmed it in time";
    return cause == null ? new RollcallException("no_answer", message) : new RollcallException("no_answer", message, cause);
  }

  // The app's calls.

  ConnectionState state() {
    return state;
  }

  Room enterRoom(String name, RoomOptions options, Listener<RoomView> listener) {
    if (!rooms.containsKey(name)) {
      rooms.put(name, new RoomEntry(context, name));
    }
    return rooms.get(name).add(options, listener);
  }

  CompletableFuture<Void> publish(Source source) {
    if (isLeaving()) {
      return settled(closed());
    }
    if (mode == Mode.BACKGROUND) {
      part(); // the write needs a connection, which then ends like the last one
    }
    return writes.add(source);
  }

  void setQuiet(boolean quiet) {
    this.quiet = quiet;
    loop.wake();
  }

  void renewToken() {
    tokens.renewNow();
    route.hurry();
  }

  CompletableFuture<Void> background(long durationMs) {
    if (isLeaving()) {
      return settled(closed());
    }
    mode = Mode.BACKGROUND;
    backgroundUntil = System.currentTimeMillis() + durationMs;
    return part();
  }

  void foreground() {
    if (isLeaving()) {
      return;
    }
    if (mode == Mode.BACKGROUND) {
      mode = Mode.FOREGROUND;
      settleParting(new RollcallException("superseded", "the app is in the foreground again"));
    }
    device.used();
    route.hurry();
  }

  CompletableFuture<Void> signOut() {
    if (mode == Mode.SIGNING_OUT) {
      return parting.future;
    }
    if (isLeaving()) {
      return settled(closed());
    }
    mode = Mode.SIGNING_OUT;
    settleParting(new RollcallException("superseded", "the user has signed out"));
    return part();
  }

  void close() {
    closing = true;
    loop.wake();
  }

  private boolean isLeaving() {
    return closing || mode == Mode.SIGNING_OUT || mode == Mode.ENDED;
  }

  /** Plans the frame that ends the connection. Who waits for an earlier one gets the result of this one. */
  private CompletableFuture<Void> part() {
    long patienceMs = mode == Mode.SIGNING_OUT ? SIGN_OUT_PATIENCE_MS : BACKGROUND_PATIENCE_MS;
    Promise next = new Promise(loop, patienceMs, parting == null ? new CompletableFuture<>() : parting.future);
    parting = next;
    farewell.request();
    route.hurry();
    return next.future;
  }

  private void settleParting(RollcallException error) {
    if (parting != null) {
      parting.settle(error);
      parting = null;
    }
  }

  private CompletableFuture<Void> settled(RollcallException error) {
    Promise promise = new Promise(loop, 0, new CompletableFuture<>());
    promise.settle(error);
    return promise.future;
  }

  private static RollcallException closed() {
    return new RollcallException("closed", "the client has ended");
  }

  // The client's thread.

  void run() {
    try {
      while (turn()) {
        context.callbacks.flush();
        loop.sleep();
      }
    } catch (InterruptedException | RuntimeException | Error e) {
      // Whatever has happened, the app must not go on showing states as current.
      synchronized (context.lock) {
        end(new RollcallException("internal", "the client's thread has failed", e));
        show();
      }
    }
    context.callbacks.flush();
    context.fetchers.shutdownNow();
    http.dispatcher().executorService().shutdown();
  }

  /** Does all that is due, and reports whether the client goes on. */
  private boolean turn() {
    synchronized (context.lock) {
      loop.beginTurn();
      if (connection != null) {
        connection.socket.drain();
      }
      writes.expire(failure);
      checkParting();
      if (mode != Mode.ENDED) {
        proceed();
      }
      show();
      return mode != Mode.ENDED;
    }
  }

  private void proceed() {
    if (closing && parting == null) {
      end(null);
    } else if (mode == Mode.BACKGROUND && parting == null) {
      rest();
    } else if (connection == null) {
      connect();
    } else if (connection.phase == Phase.WELCOMED) {
      converse();
    } else if (loop.reached(connection.phaseEnds)) {
      onEnd(Socket.BROKEN, new RollcallException("no_answer", route.address() + " has not answered in time"));
    }
  }

  private void checkParting() {
    if (parting == null) {
      return;
    }
    boolean nothingToSay = !device.hasState() || backgroundUntil <= System.currentTimeMillis();
    if (mode == Mode.BACKGROUND && nothingToSay && writes.isEmpty()) {
      parted(null);
    } else if (parting.isOverdue()) {
      parted(unanswered(failure));
    }
  }

  private void parted(RollcallException error) {
    settleParting(error);
    if (mode == Mode.SIGNING_OUT) {
      end(error);
    }
  }

  private void rest() {
    if (connection != null) {
      drop(true);
    }
    failure = null;
  }

  private void connect() {
    // The token comes first, since a node waits only 5 s for the hello.
    String token = route.isDue() ? tokens.current() : null;
    if (token == null) {
      return;
    }
    connection = new Connection(loop, new Socket(loop, route.address(), this));
    connection.token = token;
    connection.offeredToken = token;
    connection.phaseEnds = loop.now() + route.patienceMs();
    connection.socket.open(http);
    loop.wake();
  }

  @Override
  public void onOpen() {
    JsonObject hello = Json.frame("hello");
    hello.addProperty("token", connection.token);
    hello.addProperty("endpoint", endpoint);
    hello.addProperty("device", kind.toString());
    hello.addProperty("lazyAcks", true);
    if (stream != null) {
      hello.addProperty("session", stream);
      hello.addProperty("ack", seq);
    }
    device.greet(hello, mode == Mode.FOREGROUND);
    list.greet(hello);
    connection.socket.send(hello);
    connection.phase = Phase.GREETING;
    connection.phaseEnds = loop.now() + route.patienceMs();
  }

  private void converse() {
    connection.keepAlive(quiet);
    if (connection.isSilent()) {
      drop(false);
      failure = new RollcallException("no_answer", route.address() + " has stopped answering");
      route.served();
      route.leave();
      return;
    }
    if (partingSent != null) {
      return; // the node is about to close the connection
    }
    connection.expireRequests();
    if (mode == Mode.FOREGROUND) {
      sendToken();
      device.send(connection);
      list.send(connection);
      for (RoomEntry room : rooms.values()) {
        room.send(connection);
      }
    }
    writes.send(connection);
    if (parting != null && writes.isEmpty() && farewell.begin(connection.frames)) {
      sendFarewell();
    }
  }

  private void sendToken() {
    String token = tokens.current();
    if (token == null) {
      return;
    }
    if (!token.equals(connection.offeredToken)) {
      connection.offeredToken = token;
      renewal.request();
    }
    if (!renewal.begin(connection.frames)) {
      return;
    }
    JsonObject frame = Json.frame("token");
    frame.addProperty("token", token);
    connection.request(frame, (answer, refusal) -> renewed(token, refusal));
  }

  private void renewed(String token, RollcallException refusal) {
    if (!renewal.finish(refusal)) {
      return;
    }
    if (refusal == null) {
      connection.token = token;
      tokens.accepted();
      for (RoomEntry room : rooms.values()) {
        room.tokenChanged();
      }
    } else if (refusal.is("forbidden") && refusal.getMessage().contains("another user's")) {
      // A missing scope has the same code.
      end(userChanged());
    } else {
      // The earlier token stays in use.
      tokens.refused(token);
      context.report(refusal);
    }
  }

  private void tokenFailed(RollcallException error) {
    if (isWelcomed()) {
      context.report(error);
    } else {
      failure = error;
    }
    loop.wake();
  }

  private void sendFarewell() {
    JsonObject frame;
    if (mode == Mode.SIGNING_OUT) {
      frame = Json.frame("bye");
    } else {
      frame = Json.frame("activity");
      frame.addProperty("asleep", true);
      frame.addProperty("backgroundMs", Math.max(1, backgroundUntil - System.currentTimeMillis()));
    }
    frame.addProperty("sentAt", context.time.micros());
    partingSent = parting;
    connection.request(frame, (answer, refusal) -> farewellAnswered(refusal));
  }

  private void farewellAnswered(RollcallException refusal) {
    boolean stillWanted = partingSent == parting;
    if (refusal == null) {
      drop(true);
      route.served();
    } else {
      // The connection goes on, and the device has whichever state the node has stored.
      partingSent = null;
      device.repeat();
    }
    if (farewell.finish(refusal) && stillWanted) {
      parted(refusal);
    }
  }

  @Override
  public void onFrame(JsonObject frame, int size) {
    connection.heard();
    context.time.learn(Json.number(frame, "time"));
    switch (Json.text(frame, "type")) {
      case "welcome":
        onWelcome(frame);
        break;
      case "batch":
        if (connection.batch(frame, size)) {
          seq = connection.seq();
          list.receive(frame);
        }
        break;
      case "room":
        RoomEntry room = rooms.get(Json.text(frame, "room"));
        if (room != null) {
          room.receive(frame);
        }
        break;
      case "pong":
        connection.pong(frame);
        break;
      case "done":
        connection.answered(frame, null);
        break;
      case "error":
        onError(frame);
        break;
      case "notice":
        onNotice(frame);
        break;
      default: // from a newer node
    }
  }

  private void onWelcome(JsonObject welcome) {
    if (Json.texts(welcome, "ignored").contains("watchList")) {
      // It would show neither the device nor the list. During an upgrade, another node may be newer.
      onEnd(Socket.BROKEN, new RollcallException("older_node", route.address() + " is older than 2.0.0"));
      return;
    }
    if (user != null && !user.equals(Json.text(welcome, "user"))) {
      end(userChanged());
      return;
    }
    boolean resumed = Json.flag(welcome, "resumed");
    user = Json.text(welcome, "user");
    stream = Json.text(welcome, "session");
    seq = resumed ? seq : 0;
    failure = null;
    connection.welcomed(welcome, kind, seq);
    tokens.accepted();
    renewal.reset(false);
    farewell.reset(parting != null);
    writes.welcomed();
    list.welcomed(resumed);
  }

  private static RollcallException userChanged() {
    return new RollcallException("user_changed", "the token is another user's: make a new client for that user");
  }

  private void onError(JsonObject frame) {
    RollcallException error = RollcallException.from(frame);
    if (!isWelcomed()) {
      connection.refusal = error; // the close frame follows
      return;
    }
    if (connection.answered(frame, error)) {
      return;
    }
    list.refuse(error.getUsers());
    if (error.is("no_session")) {
      device.repeat();
      return;
    }
    if (error.retryAfterMs > 0) {
      // The frame does not say which part of the hello has failed.
      device.repeatAfter(error.retryAfterMs);
      list.repeatAfter(error.retryAfterMs);
    }
    context.report(error);
  }

  private void onNotice(JsonObject notice) {
    String code = Json.text(notice, "code");
    if (code.equals("going_away")) {
      connection.goingAway = notice;
    } else if (code.equals("token_expiring")) {
      tokens.outdate();
    }
  }

  @Override
  public void onEnd(int code, RollcallException cause) {
    if (code == Socket.NORMAL && partingSent != null) {
      farewellAnswered(null);
      return;
    }
    Connection ended = connection;
    boolean welcomed = isWelcomed();
    drop(code != Socket.BROKEN);
    failure = ended.refusal != null ? ended.refusal : cause;
    if (welcomed && !isOurFault(code)) {
      route.served();
    }
    if (ended.phase == Phase.GREETING && code == Socket.BROKEN) {
      strayHelloUntil = loop.now() + STRAY_HELLO_MS;
    }

    if (code == CLOSE_SUPERSEDED && loop.now() < strayHelloUntil) {
      strayHelloUntil = 0;
      route.retry(0);
    } else if (code == CLOSE_SUPERSEDED) {
      end(new RollcallException("superseded", "another client has connected as the endpoint " + endpoint));
    } else if (code == CLOSE_FORBIDDEN || code == Socket.NORMAL) {
      end(failure);
    } else if (code == CLOSE_TOKEN) {
      tokens.refused(ended.token);
      reconnect(welcomed);
    } else if (code == CLOSE_TOO_MANY) {
      route.retry(WAIT_AFTER_TOO_MANY_MS);
    } else if (ended.goingAway != null) {
      route.move(ended.goingAway);
    } else if (code == CLOSE_GOING_AWAY && welcomed) {
      route.leave();
    } else {
      reconnect(welcomed);
    }
    if (isOurFault(code)) {
      // The node may have objected to the acknowledgement, so the next hello names a stream that cannot be resumed.
      stream = "none";
      seq = 0;
    }
  }

  /** Reports whether a close code says that the node could not accept a frame. It would say so again, so the waits grow. */
  private static boolean isOurFault(int code) {
    return code == 1002 || code == 1003 || code >= 1007 && code <= 1009;
  }

  private void reconnect(boolean afterWelcome) {
    if (afterWelcome) {
      route.retry(0);
    } else {
      route.failed(failure.retryAfterMs);
    }
  }

  private boolean isWelcomed() {
    return connection != null && connection.phase == Phase.WELCOMED;
  }

  private void drop(boolean orderly) {
    if (orderly && connection.phase != Phase.OPENING) {
      connection.socket.close();
    } else {
      connection.socket.abort();
    }
    connection = null;
    partingSent = null;
    list.setConnected(false);
    for (RoomEntry room : rooms.values()) {
      room.lose();
    }
    loop.wake();
  }

  /** Stops for good. The error is null if the app has asked for that. */
  private void end(RollcallException error) {
    if (connection != null) {
      drop(true);
    }
    mode = Mode.ENDED;
    failure = error;
    RollcallException unfinished = error != null ? error : closed();
    writes.end(unfinished);
    settleParting(unfinished);
  }

  /** Passes all that has changed in this turn to the app's listeners. */
  private void show() {
    Status status = status();
    if (status != state.getStatus() || failure != state.getError()) {
      ConnectionState next = new ConnectionState(status, failure);
      state = next;
      context.callbacks.post(this, () -> onState.on(next));
    }
    list.show();
    for (Iterator<RoomEntry> entries = rooms.values().iterator(); entries.hasNext(); ) {
      RoomEntry room = entries.next();
      room.show();
      if (room.isOver()) {
        entries.remove();
      }
    }
  }

  private Status status() {
    if (mode == Mode.ENDED) {
      return Status.ENDED;
    }
    if (isWelcomed()) {
      return Status.CONNECTED;
    }
    return mode == Mode.BACKGROUND && parting == null ? Status.BACKGROUND : Status.CONNECTING;
  }
}
