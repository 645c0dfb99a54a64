import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import java.security.KeyFactory;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import okhttp3.MediaType;
import okhttp3.OkHttpClient;
import okhttp3.Protocol;
import okhttp3.Response;
import okhttp3.ResponseBody;
import org.junit.Test;
import rollcall.sdk.Availability;
import rollcall.sdk.Backend;
import rollcall.sdk.Change;
import rollcall.sdk.Claims;
import rollcall.sdk.Device;
import rollcall.sdk.Feed;
import rollcall.sdk.Presence;
import rollcall.sdk.PresenceActivity;
import rollcall.sdk.Reach;
import rollcall.sdk.Source;
import rollcall.sdk.TokenSigner;
import rollcall.sdk.TokenSource;

public final class BackendTest extends Stage {
  private static final Source PRESENT = Source.session("test", Availability.AVAILABLE, PresenceActivity.AVAILABLE);

  private static List<String> crowd(int size) {
    return IntStream.range(0, size).mapToObj(i -> "user-" + i).toList();
  }

  private void assertAccepted(String token) {
    assertEquals(1, Backend.builder(NODE).tokens(refused -> token).build().read(List.of("alice")).size());
  }

  private static TokenSigner signerOf(String algorithm) throws Exception {
    return TokenSigner.withKey(KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(keyFile(algorithm))));
  }

  @Test
  public void theNodeAcceptsEachAlgorithm() throws Exception {
    Claims claims = Claims.application("test").with("org", tenant);
    assertAccepted(signerOf("RSA").sign(claims, HOUR));
    assertAccepted(signerOf("EC").sign(claims, HOUR));
  }

  @Test
  public void mistakesInSigningAreNamed() throws Exception {
    KeyPairGenerator curves = KeyPairGenerator.getInstance("EC");
    curves.initialize(384);
    PrivateKey otherCurve = curves.generateKeyPair().getPrivate();
    assertThrows(IllegalArgumentException.class, () -> TokenSigner.withKey(otherCurve));
    assertThrows(IllegalArgumentException.class, () -> TokenSigner.withSecret("short"));
    assertThrows(IllegalArgumentException.class, () -> SIGNER.sign(Claims.user("alice"), Duration.ofHours(26)));
  }

  @Test
  public void aReadHasEachUserInOrder() {
    backend.publish("user-649", PRESENT);
    Map<String, Presence> read = backend.read(crowd(650));
    assertEquals(crowd(650), new ArrayList<>(read.keySet()));
    assertEquals(Availability.OFFLINE, read.get("user-648").getAvailability());
    assertEquals(Availability.AVAILABLE, read.get("user-649").getAvailability());

    String id = read.get("user-649").getUser();
    assertEquals(id, backend.read(List.of("user-649", id, "user-649")).get(id).getUser());
    refused("too_many_ids", () -> backend.read(crowd(651)));
    refused("bad_id", () -> backend.read(List.of("alice,bob", "")));
  }

  @Test
  public void sourcesArePublishedAndCleared() {
    backend.publish("alice", PRESENT);
    backend.publish("alice", Source.call("7").withDuration(HOUR));
    assertEquals(PresenceActivity.IN_A_CALL, seen("alice").getActivity());
    backend.publish("alice", Source.call("7").cleared());
    assertEquals(PresenceActivity.AVAILABLE, seen("alice").getActivity());
    refused("bad_note", () -> backend.publish("alice", Source.note("x".repeat(281))));
  }

  @Test
  public void aNoteHasTheAppsData() {
    JsonElement data = JsonParser.parseString("{\"emoji\":\"🌴\"}");
    backend.publish("alice", PRESENT);
    backend.publish("alice", Source.note("On holiday").withData(data));
    assertEquals("On holiday", seen("alice").getNote().getText());
    assertEquals(data, seen("alice").getNote().getData());
  }

  @Test
  public void aReadOfDevicesTellsWhetherToPush() throws Exception {
    Claims claims = Claims.application("push").withScope("Presence.Read.All Presence.Devices.Read.All");
    Backend push = Backend.builder(NODE).tokens(refused -> sign(claims)).build();
    arrive("at-desk", clientOf("at-desk", NODE).device(Device.DESKTOP)).publish(Source.status(Availability.OFFLINE)).get();
    arrive("on-phone");
    arrive("presenter").setState(Availability.DO_NOT_DISTURB, PresenceActivity.PRESENTING);
    awaitSeen("presenter", Availability.DO_NOT_DISTURB);
    arrive("in-pocket").background(HOUR).get();
    backend.publish("asleep", Source.status(Availability.DO_NOT_DISTURB).withDuration(HOUR));

    Map<String, Reach> users = push.readDevices(List.of("at-desk", "on-phone", "presenter", "in-pocket", "asleep"));
    assertEquals(Availability.OFFLINE, users.get("at-desk").getPresence().getAvailability());
    assertTrue(users.get("at-desk").isAtComputer(HOUR));
    assertFalse(users.get("at-desk").isAtComputer(Duration.ZERO));
    assertEquals(Device.MOBILE, users.get("in-pocket").getDevices().get(0).getDevice());
    assertFalse(users.get("in-pocket").isAtComputer(HOUR));
    assertFalse(users.get("on-phone").isAtComputer(HOUR));
    assertNull(users.get("in-pocket").getChosen());
    assertFalse(users.get("in-pocket").isDoNotDisturb());
    assertTrue(users.get("presenter").isDoNotDisturb());
    assertTrue(users.get("asleep").isDoNotDisturb());
    assertTrue(users.get("asleep").isKnown());
    assertEquals(Availability.DO_NOT_DISTURB, users.get("asleep").getChosen());
    assertNotNull(users.get("asleep").getChosenUntil());
    refused("forbidden", () -> backend.readDevices(List.of("asleep")));
  }

  @Test
  public void aDeadAddressIsLeftForGood() throws Exception {
    Proxy dead = closeLater(new Proxy());
    dead.down();
    Backend two = backendAt(dead.url(), NODE).build();
    two.publish("alice", PRESENT);
    int attempts = dead.connections.get();
    assertEquals(Availability.AVAILABLE, two.read(List.of("alice")).get("alice").getAvailability());
    assertEquals(attempts, dead.connections.get());
  }

  @Test
  public void aRefusedTokenIsReplacedOnce() {
    String wrong = TokenSigner.withSecret("w".repeat(32)).sign(Claims.application("test"), HOUR);
    Backend.builder(NODE).tokens(refused -> refused ? sign(Claims.application("test")) : wrong).build().read(List.of("alice"));

    List<Boolean> calls = new ArrayList<>();
    TokenSource stubborn =
        refused -> {
          calls.add(refused);
          return wrong;
        };
    Backend hopeless = Backend.builder(NODE).tokens(stubborn).build();
    refused("token_invalid", () -> hopeless.read(List.of("alice")));
    assertEquals(List.of(false, true), calls);
  }

  @Test
  public void writesAreDatedAndOutlastARateLimit() {
    List<String> dates = new CopyOnWriteArrayList<>();
    OkHttpClient http =
        new OkHttpClient.Builder()
            .addInterceptor(
                chain -> {
                  if (chain.request().method().equals("POST")) {
                    dates.add(String.valueOf(chain.request().header("Rollcall-Sent-At")));
                  }
                  return chain.proceed(chain.request());
                })
            .build();
    Backend eager = backendAt(NODE).http(http).build();
    eager.publish("alice", PRESENT);
    for (int written = 1; dates.size() == written; written++) {
      eager.publish("alice", Source.note("note " + written));
      assertEquals("note " + written, seen("alice").getNote().getText());
    }
    assertFalse(dates.contains("null"));
  }

  /** Records the feed's calls as the names of the changed users, and "resync". */
  private final class Reader implements Feed.Listener {
    final BlockingQueue<String> calls = new LinkedBlockingQueue<>();
    final Feed feed;
    final CompletableFuture<Void> ended = new CompletableFuture<>();
    volatile String checkpoint;

    Reader(Feed feed) {
      this.feed = closeLater(feed);
      new Thread(
              () -> {
                feed.follow(this);
                ended.complete(null);
              })
          .start();
    }

    @Override
    public void onChange(Change change) {
      calls.add(change.getPresence().getUserName());
    }

    @Override
    public void onCheckpoint(String checkpoint) {
      this.checkpoint = checkpoint;
    }

    @Override
    public void onResync() {
      backend.publish("during-resync", PRESENT);
      calls.add("resync");
    }

    void expect(String call) throws InterruptedException {
      assertEquals(call, next(calls, any -> true));
    }
  }

  @Test
  public void theFeedResumesAfterACutAndFromACheckpoint() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    backend.publish("before", PRESENT);
    Reader reader = new Reader(backendAt(proxy.url()).build().feed(Feed.START));
    reader.expect("before");
    proxy.down();
    backend.publish("meanwhile", PRESENT);
    proxy.up();
    reader.expect("meanwhile");
    reader.feed.close();
    reader.ended.get();

    backend.publish("later", PRESENT);
    new Reader(backend.feed(reader.checkpoint)).expect("later");
  }

  @Test
  public void theFeedOutlastsTheCallTimeoutOfTheProgramsClient() throws Exception {
    AtomicInteger requests = new AtomicInteger();
    OkHttpClient.Builder http = new OkHttpClient.Builder().callTimeout(500, TimeUnit.MILLISECONDS);
    http.addInterceptor(
        chain -> {
          requests.incrementAndGet();
          return chain.proceed(chain.request());
        });
    Reader reader = new Reader(backendAt(NODE).http(http.build()).build().feed(Feed.START));
    pause(1000);
    backend.publish("alice", PRESENT);
    reader.expect("alice");
    assertEquals(1, requests.get());
  }

  /** Returns a backend whose first request is answered as that of a reader who has been away for days. */
  private Backend outOfReach() {
    AtomicBoolean first = new AtomicBoolean(true);
    String body = "{\"error\":{\"code\":\"resync\",\"message\":\"changes may be missing\"}}";
    OkHttpClient.Builder http = new OkHttpClient.Builder();
    http.addInterceptor(
        chain -> {
          if (!first.getAndSet(false)) {
            return chain.proceed(chain.request());
          }
          Response.Builder gone = new Response.Builder().request(chain.request()).protocol(Protocol.HTTP_1_1);
          return gone.code(410).message("Gone").body(ResponseBody.create(MediaType.parse("application/json"), body)).build();
        });
    return backendAt(NODE).http(http.build()).build();
  }

  @Test
  public void theFeedContinuesFromBeforeAResync() throws Exception {
    Reader reader = new Reader(outOfReach().feed("old"));
    reader.expect("resync");
    reader.expect("during-resync");
    refused("resync", () -> outOfReach().feed("old").follow(change -> {}));
  }

  @Test
  public void aChangeAtWhichTheListenerFailsComesAgain() {
    backend.publish("alice", PRESENT);
    Feed feed = backend.feed(Feed.START);
    AtomicInteger calls = new AtomicInteger();
    Feed.Listener failing =
        change -> {
          calls.incrementAndGet();
          backend.publish("bob", Source.note("x".repeat(281)));
        };
    refused("bad_note", () -> feed.follow(failing));
    refused("bad_note", () -> feed.follow(failing));
    assertEquals(2, calls.get());
  }

  @Test
  public void aFeedWithoutItsScopeEnds() {
    Backend reader = Backend.builder(NODE).tokens(refused -> sign(Claims.application("test").withScope("Presence.Read.All"))).build();
    refused("forbidden", () -> reader.feed(null).follow(change -> {}));
  }
}
