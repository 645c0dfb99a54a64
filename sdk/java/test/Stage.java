import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.fail;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.junit.After;
import org.junit.Rule;
import org.junit.function.ThrowingRunnable;
import org.junit.rules.Timeout;
import rollcall.sdk.Availability;
import rollcall.sdk.Backend;
import rollcall.sdk.Claims;
import rollcall.sdk.Presence;
import rollcall.sdk.PresenceClient;
import rollcall.sdk.RollcallException;
import rollcall.sdk.TokenSigner;

/** A tenant of its own for each test, at the real node that test/javasdk has started. */
public abstract class Stage {
  static final String NODE = System.getProperty("node");
  static final TokenSigner SIGNER = TokenSigner.withSecret(new String(keyFile("secret")));
  static final Duration HOUR = Duration.ofHours(1);
  private static final long PATIENCE_S = 30;

  @Rule public final Timeout timeout = Timeout.seconds(4 * PATIENCE_S);

  final String tenant = "tenant-" + UUID.randomUUID();
  final Backend backend = backendAt(NODE).build();
  private final List<Closeable> open = new CopyOnWriteArrayList<>();

  static byte[] keyFile(String name) {
    try {
      return Files.readAllBytes(Path.of(System.getProperty("keys"), name));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @After
  public void closeAll() throws IOException {
    for (Closeable thing : open) {
      thing.close();
    }
  }

  <T extends Closeable> T closeLater(T thing) {
    open.add(thing);
    return thing;
  }

  String sign(Claims claims) {
    return SIGNER.sign(claims.with("org", tenant), HOUR);
  }

  String tokenOf(String user) {
    return sign(Claims.user(user).withScope("Presence.Read.All Presence.ReadWrite"));
  }

  Backend.Builder backendAt(String... servers) {
    return Backend.builder(servers).tokens(refused -> sign(Claims.application("test")));
  }

  PresenceClient.Builder clientOf(String user, String server) {
    return PresenceClient.builder(server).tokens(refused -> tokenOf(user)).executor(Runnable::run);
  }

  /** Returns a client whose user is seen as available. */
  PresenceClient arrive(String user, PresenceClient.Builder builder) {
    PresenceClient client = closeLater(builder.connect());
    client.setState(Availability.AVAILABLE);
    awaitSeen(user, Availability.AVAILABLE);
    return client;
  }

  PresenceClient arrive(String user) {
    return arrive(user, clientOf(user, NODE));
  }

  Presence seen(String user) {
    return backend.read(List.of(user)).get(user);
  }

  void awaitSeen(String user, Availability availability) {
    await(user + " is " + availability, () -> seen(user).getAvailability() == availability);
  }

  static void await(String condition, BooleanSupplier holds) {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_S);
    while (!holds.getAsBoolean()) {
      if (System.nanoTime() > deadline) {
        fail("it has not happened that " + condition);
      }
      pause(50);
    }
  }

  static void pause(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  /** Skips the values before the first that is wanted. */
  static <T> T next(BlockingQueue<T> values, Predicate<T> wanted) throws InterruptedException {
    for (T last = null; ; ) {
      T value = values.poll(PATIENCE_S, TimeUnit.SECONDS);
      if (value == null) {
        fail("the wanted value has not come; the last was " + last);
      }
      if (wanted.test(value)) {
        return value;
      }
      last = value;
    }
  }

  static void refused(String code, ThrowingRunnable call) {
    assertEquals(code, assertThrows(RollcallException.class, call).getCode());
  }

  static void refused(String code, CompletableFuture<Void> future) {
    assertEquals(code, ((RollcallException) assertThrows(ExecutionException.class, future::get).getCause()).getCode());
  }
}
