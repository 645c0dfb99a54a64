package rollcall.sdk;

import java.io.Closeable;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import okhttp3.Dispatcher;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import org.jetbrains.annotations.NotNull;

/**
 * One user's device, which also watches others. It connects by itself, and restores its state, watches and rooms on each
 * connection. No method blocks, so all may be called on a main thread.
 *
 * <p>Listeners run on the builder's executor, one at a time. Futures complete on another thread, and fail with a {@link
 * RollcallException}.
 */
public final class PresenceClient implements Closeable {
  private static final Duration LONGEST_BACKGROUND = Duration.ofDays(1);

  private final Context context;
  private final Session session;

  private PresenceClient(Context context, Session session) {
    this.context = context;
    this.session = session;
  }

  /** Begins a client for the nodes at these addresses, such as {@code https://presence.example.com}. */
  public static @NotNull Builder builder(@NotNull String... servers) {
    return new Builder(Servers.parse(Arrays.asList(servers)));
  }

  public static final class Builder {
    private final List<HttpUrl> servers;
    private TokenSource tokens;
    private Executor executor;
    private String endpoint = UUID.randomUUID().toString();
    private Device device = Device.MOBILE;
    private OkHttpClient http;
    private Listener<ConnectionState> onState = Builder::logState;
    private Listener<RollcallException> onError = error -> Callbacks.LOG.warning(error.getMessage());

    private Builder(List<HttpUrl> servers) {
      this.servers = servers;
    }

    private static void logState(ConnectionState state) {
      if (state.getError() != null) {
        Callbacks.LOG.warning(state.toString());
      }
    }

    /** Required. All tokens must be of the same user. */
    public @NotNull Builder tokens(@NotNull TokenSource tokens) {
      this.tokens = tokens;
      return this;
    }

    /** Required. It runs the listeners, as the main executor of an Android app does. */
    public @NotNull Builder executor(@NotNull Executor executor) {
      this.executor = executor;
      return this;
    }

    /**
     * Sets the id of this installation. The default is a new one. An app that goes to the background must keep its id, or its
     * earlier processes remain as devices that are away.
     */
    public @NotNull Builder endpoint(@NotNull String endpoint) {
      if (!endpoint.matches("[A-Za-z0-9._:-]{1,64}")) {
        throw new IllegalArgumentException("an endpoint has 1 to 64 characters of A-Z a-z 0-9 . _ : -, unlike " + endpoint);
      }
      this.endpoint = endpoint;
      return this;
    }

    /** Sets the kind of device. The default is {@link Device#MOBILE}. */
    public @NotNull Builder device(@NotNull Device device) {
      if (device == Device.APP || device == Device.UNKNOWN) {
        throw new IllegalArgumentException("a client is MOBILE, DESKTOP or WEB");
      }
      this.device = Objects.requireNonNull(device);
      return this;
    }

    /** Uses the proxy, certificates and interceptors of the app's own client. */
    public @NotNull Builder http(@NotNull OkHttpClient http) {
      this.http = http;
      return this;
    }

    /** Sets the listener for the connection's state. The default logs failures. */
    public @NotNull Builder onState(@NotNull Listener<ConnectionState> listener) {
      onState = Objects.requireNonNull(listener);
      return this;
    }

    /** Sets the listener for refusals that no call waits for, such as of a watched user. The default logs them. */
    public @NotNull Builder onError(@NotNull Listener<RollcallException> listener) {
      onError = Objects.requireNonNull(listener);
      return this;
    }

    /** Returns a client that has begun to connect. It only watches until {@link PresenceClient#setState} is called. */
    public @NotNull PresenceClient connect() {
      if (tokens == null || executor == null) {
        throw new IllegalStateException("a client needs tokens(...) and executor(...)");
      }
      // The client has its own deadlines and pings. Its socket would take up a place in the app's dispatcher.
      OkHttpClient own =
          Http.builder(http)
              .dispatcher(new Dispatcher())
              .readTimeout(0, TimeUnit.SECONDS)
              .pingInterval(0, TimeUnit.SECONDS)
              .build();
      Context context = new Context(executor, onError);
      Session session = new Session(context, own, servers, tokens, endpoint, device, onState);
      new Thread(session::run, "rollcall client").start();
      return new PresenceClient(context, session);
    }
  }

  public @NotNull ConnectionState getConnectionState() {
    synchronized (context.lock) {
      return session.state();
    }
  }

  /** Sets the state of this device, which counts as a use. The node combines it with the user's other sources. */
  public void setState(@NotNull Availability availability) {
    synchronized (context.lock) {
      session.device.set(ofADevice(availability), null);
    }
  }

  /** Like {@link #setState(Availability)}, with an activity such as a call. The node refuses a pair that does not match. */
  public void setState(@NotNull Availability availability, @NotNull PresenceActivity activity) {
    synchronized (context.lock) {
      session.device.set(ofADevice(availability), activity);
    }
  }

  private static Availability ofADevice(Availability availability) {
    if (availability == Availability.OFFLINE || availability == Availability.UNKNOWN) {
      throw new IllegalArgumentException("a device cannot be " + availability + ": publish Source.status, or sign out");
    }
    return Objects.requireNonNull(availability);
  }

  /** Reports input, without which the device fades to away. It may be called at each touch. */
  public void used() {
    synchronized (context.lock) {
      session.device.used();
    }
  }

  /**
   * Publishes a chosen status, a note or another source, also from the background. The future completes when a node has stored
   * it. Calls take effect in their order, and each is tried for 20 s.
   */
  public @NotNull CompletableFuture<Void> publish(@NotNull Source source) {
    synchronized (context.lock) {
      return session.publish(Objects.requireNonNull(source));
    }
  }

  /** Watches users, who are named as for {@link Watch#setUsers}. */
  public @NotNull Watch watch(@NotNull Collection<String> users, @NotNull Watch.Listener listener) {
    Watch watch = new Watch(context, session.list, Objects.requireNonNull(listener));
    watch.setUsers(users);
    return watch;
  }

  /** Enters a room as a member. The user is listed only while a device has a state. */
  public @NotNull Room enterRoom(@NotNull String name, @NotNull Listener<RoomView> listener) {
    return enterRoom(name, new RoomOptions(), listener);
  }

  public @NotNull Room enterRoom(@NotNull String name, @NotNull RoomOptions options, @NotNull Listener<RoomView> listener) {
    if (name.isEmpty() || name.length() > 128) {
      throw new IllegalArgumentException("a room's name has 1 to 128 bytes");
    }
    synchronized (context.lock) {
      return session.enterRoom(name, options, Objects.requireNonNull(listener));
    }
  }

  /**
   * Says whether nobody looks at a program that stays connected. The changes of watched users then come together, at least every
   * 25 s, which saves traffic. Rooms and answers never wait.
   */
  public void setQuiet(boolean quiet) {
    synchronized (context.lock) {
      session.setQuiet(quiet);
    }
  }

  /** Fetches a token now and hands it to the node, as after the backend has widened the user's grant. */
  public void renewToken() {
    synchronized (context.lock) {
      session.renewToken();
    }
  }

  /**
   * Makes the device away for up to a day, and ends the connection. The future completes when a node has stored that. If none has
   * within 30 s, it fails, the client stops trying, and the device is gone after the grace period.
   */
  public @NotNull CompletableFuture<Void> background(@NotNull Duration duration) {
    if (duration.isNegative() || duration.isZero()) {
      throw new IllegalArgumentException("the time in the background must be positive, not " + duration);
    }
    Duration capped = duration.compareTo(LONGEST_BACKGROUND) < 0 ? duration : LONGEST_BACKGROUND;
    synchronized (context.lock) {
      return session.background(capped.toMillis());
    }
  }

  /** Ends the background, and counts as a use. A client that is waiting for its next attempt makes it at once. */
  public void foreground() {
    synchronized (context.lock) {
      session.foreground();
    }
  }

  /** Removes the device at once, also from the background, and ends the client. It is tried for 10 s, and needs a valid token. */
  public @NotNull CompletableFuture<Void> signOut() {
    synchronized (context.lock) {
      return session.signOut();
    }
  }

  /**
   * Ends the client and its threads without signing out, so the device stays for the grace period or its time in the background.
   * A call of {@link #background} or {@link #signOut} that is under way is finished first.
   */
  @Override
  public void close() {
    synchronized (context.lock) {
      session.close();
    }
  }
}
