import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.google.gson.JsonPrimitive;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.junit.Test;
import rollcall.sdk.Availability;
import rollcall.sdk.Claims;
import rollcall.sdk.ConnectionState.Status;
import rollcall.sdk.Presence;
import rollcall.sdk.PresenceActivity;
import rollcall.sdk.PresenceClient;
import rollcall.sdk.RollcallException;
import rollcall.sdk.Room;
import rollcall.sdk.RoomOptions;
import rollcall.sdk.RoomView;
import rollcall.sdk.Source;
import rollcall.sdk.TokenSource;
import rollcall.sdk.Watch;

public final class ClientTest extends Stage {
  private static final Watch.Listener NOBODY = (user, presence) -> {};

  private void change(String user, Availability availability) {
    backend.publish(user, Source.session("test", availability, PresenceActivity.of(availability.toString())));
  }

  private static void awaitShown(Watch watch, String user, Availability availability) {
    await(
        "the watch shows " + user + " as " + availability,
        () -> {
          Presence presence = watch.get(user);
          return presence != null && !presence.isStale() && presence.getAvailability() == availability;
        });
  }

  private static void awaitStatus(PresenceClient client, Status status) {
    await("the client is " + status, () -> client.getConnectionState().getStatus() == status);
  }

  @Test
  public void aStatusAndANoteAreAnswered() throws Exception {
    PresenceClient alice = arrive("alice");
    alice.publish(Source.status(Availability.BUSY).withDuration(HOUR)).get();
    assertEquals(Availability.BUSY, seen("alice").getAvailability());
    refused("bad_note", alice.publish(Source.note("x".repeat(281))));
    refused("too_large", alice.publish(Source.note("x".repeat(20_000))));

    // More than the node's rate allows at once.
    for (int i = 0; i < 6; i++) {
      alice.publish(Source.note("note " + i));
    }
    alice.publish(Source.noStatus()).get();
    assertEquals("note 5", seen("alice").getNote().getText());
    assertEquals(Availability.AVAILABLE, seen("alice").getAvailability());
  }

  @Test
  public void aFrameThatTheNodeCannotReadHoldsUpNoOther() throws Exception {
    BlockingQueue<RollcallException> errors = new LinkedBlockingQueue<>();
    PresenceClient alice = arrive("alice", clientOf("alice", NODE).onError(errors::add));
    refused("no_answer", alice.publish(Source.note("").withData(new JsonPrimitive(Double.NaN))));
    assertEquals("bad_json", errors.remove().getCode());
    alice.publish(Source.note("next")).get();
  }

  @Test
  public void writesWaitForAConnectionWithinABound() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    proxy.down();
    PresenceClient alice = closeLater(clientOf("alice", proxy.url()).connect());
    alice.setState(Availability.AVAILABLE);
    assertThrows(IllegalArgumentException.class, () -> alice.setState(Availability.OFFLINE));
    List<CompletableFuture<Void>> writes = IntStream.range(0, 65).mapToObj(i -> alice.publish(Source.note("note " + i))).toList();
    refused("overloaded", writes.get(64));
    proxy.up();
    writes.get(0).get();
    alice.close();
    refused("closed", writes.get(63));
    refused("closed", alice.publish(Source.noStatus()));
  }

  @Test
  public void aStreamIsStaleMeanwhileAndResumes() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    BlockingQueue<Presence> bob = new LinkedBlockingQueue<>();
    change("bob", Availability.BUSY);
    PresenceClient alice = closeLater(clientOf("alice", proxy.url()).connect());
    alice.watch(List.of("bob"), (user, presence) -> bob.add(presence));
    Watch carol = alice.watch(List.of("carol"), NOBODY);
    assertFalse(next(bob, any -> true).isStale());
    awaitShown(carol, "carol", Availability.OFFLINE);

    proxy.down();
    assertEquals(Availability.BUSY, next(bob, Presence::isStale).getAvailability());
    change("carol", Availability.AWAY);
    proxy.fromNode.setLength(0);
    proxy.up();
    assertFalse(next(bob, any -> true).isStale());
    awaitShown(carol, "carol", Availability.AWAY);
    assertTrue(proxy.fromNode.toString().contains("\"resumed\":true"));
    assertFalse(proxy.fromNode.toString().contains("\"bob\""));
  }

  @Test
  public void watchesShareUsersUnderAnySpelling() {
    change("bob", Availability.BUSY);
    String id = seen("bob").getUser();
    String guid = id.replace("8:orgid:", "");
    String other = "C0FFEE00-6C1F-4F0E-A9BE-000000000002";
    change(other.toLowerCase(Locale.ROOT), Availability.AWAY);
    PresenceClient alice = closeLater(clientOf("alice", NODE).connect());
    Watch byId = alice.watch(List.of(id, other), NOBODY);
    awaitShown(byId, id, Availability.BUSY);
    awaitShown(byId, other, Availability.AWAY);
    Watch byName = alice.watch(List.of("bob", guid), NOBODY);
    awaitShown(byName, "bob", Availability.BUSY);
    awaitShown(byName, guid, Availability.BUSY);

    // The node may never learn that bob was not watched for a moment.
    byId.close();
    byName.close();
    Watch again = alice.watch(List.of("bob"), NOBODY);
    awaitShown(again, "bob", Availability.BUSY);
    change("bob", Availability.AWAY);
    awaitShown(again, "bob", Availability.AWAY);
    assertNull(byId.get(id));
  }

  @Test
  public void usersWhoCannotBeWatchedAreNamed() throws Exception {
    BlockingQueue<RollcallException> errors = new LinkedBlockingQueue<>();
    PresenceClient alice = closeLater(clientOf("alice", NODE).onError(errors::add).connect());
    Watch watch = alice.watch(List.of("a,b", "bob"), NOBODY);
    assertEquals(List.of("a,b"), next(errors, error -> error.getCode().equals("bad_id")).getUsers());
    awaitShown(watch, "bob", Availability.OFFLINE);

    // These would not fit into a frame.
    List<String> many = IntStream.range(0, 400).mapToObj(i -> i + "x".repeat(200)).toList();
    watch.setUsers(many);
    assertTrue(next(errors, error -> error.getCode().equals("subscription_limit")).getUsers().contains(many.get(399)));
    awaitShown(watch, many.get(200), Availability.OFFLINE);
  }

  @Test
  public void aBusyExecutorGetsOnlyTheNewestState() throws Exception {
    BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();
    List<Availability> shown = new ArrayList<>();
    PresenceClient alice = closeLater(clientOf("alice", NODE).executor(tasks::add).connect());
    alice.watch(List.of("bob"), (user, presence) -> Integer.parseInt("a listener that fails"));
    Watch closed = alice.watch(List.of("bob"), (user, presence) -> shown.add(null));
    Watch watch = alice.watch(List.of("bob"), (user, presence) -> shown.add(presence.getAvailability()));
    for (Availability next : List.of(Availability.BUSY, Availability.AWAY, Availability.AVAILABLE)) {
      change("bob", next);
      awaitShown(watch, "bob", next);
    }
    closed.close();
    assertEquals(1, tasks.size());
    tasks.take().run();
    assertEquals(List.of(Availability.AVAILABLE), shown);
  }

  @Test
  public void aNewTokenAppliesOnTheOpenConnection() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    change("bob", Availability.BUSY);
    AtomicReference<Claims> claims = new AtomicReference<>(Claims.user("alice").seeingUsers(List.of("carol")));
    PresenceClient alice = closeLater(clientOf("alice", proxy.url()).tokens(refused -> sign(claims.get())).connect());
    Watch watch = alice.watch(List.of("bob"), NOBODY);
    awaitShown(watch, "bob", Availability.UNKNOWN);
    claims.set(Claims.user("alice").seeingUsers(List.of("bob")));
    alice.renewToken();
    awaitShown(watch, "bob", Availability.BUSY);
    assertEquals(1, proxy.connections.get());

    claims.set(Claims.user("mallory").seeingUsers(List.of("bob")));
    alice.renewToken();
    awaitStatus(alice, Status.ENDED);
    assertEquals("user_changed", alice.getConnectionState().getError().getCode());
    assertTrue(watch.get("bob").isStale());
  }

  @Test
  public void aTokenIsRenewedBeforeItExpires() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    change("bob", Availability.BUSY);
    Claims narrow = Claims.user("alice").with("org", tenant).seeingUsers(List.of("carol"));
    AtomicReference<String> first = new AtomicReference<>(SIGNER.sign(narrow, Duration.ofSeconds(2)));
    String second = sign(narrow.seeingUsers(List.of("bob")));
    PresenceClient alice = closeLater(clientOf("alice", proxy.url()).tokens(refused -> first.getAndSet(second)).connect());
    awaitShown(alice.watch(List.of("bob"), NOBODY), "bob", Availability.BUSY);
    assertEquals(1, proxy.connections.get());
    assertFalse(proxy.fromNode.toString().contains("token_expiring"));
  }

  @Test
  public void aPhoneInTheBackgroundPublishesAndSignsOut() throws Exception {
    PresenceClient alice = arrive("alice");
    alice.background(HOUR).get();
    assertEquals(Availability.AWAY, seen("alice").getAvailability());
    alice.publish(Source.note("from a notification")).get();
    awaitStatus(alice, Status.BACKGROUND);
    assertEquals("from a notification", seen("alice").getNote().getText());
    assertEquals(Availability.AWAY, seen("alice").getAvailability());
    alice.signOut().get();
    assertEquals(Availability.OFFLINE, seen("alice").getAvailability());
    assertNull(alice.getConnectionState().getError());
  }

  @Test
  public void theLastOfQuickSwitchesCounts() throws Exception {
    PresenceClient alice = arrive("alice");
    for (int gap = 0; gap < 4; gap++) {
      alice.background(HOUR);
      pause(gap);
      alice.foreground();
    }
    alice.publish(Source.note("back")).get();
    awaitSeen("alice", Availability.AVAILABLE);

    CompletableFuture<Void> stored = alice.background(HOUR);
    alice.close();
    stored.get();
    assertEquals(Availability.AWAY, seen("alice").getAvailability());
  }

  @Test
  public void aRoomHasDataAndTypingAndOutlastsACut() throws Exception {
    Proxy proxy = closeLater(new Proxy());
    BlockingQueue<RoomView> views = new LinkedBlockingQueue<>();
    PresenceClient viewer = closeLater(clientOf("viewer", proxy.url()).connect());
    viewer.enterRoom("doc:7", new RoomOptions().withoutMembership(), views::add);
    PresenceClient alice = arrive("alice");
    Room first = alice.enterRoom("doc:7", new RoomOptions().withData(new JsonPrimitive("Ada")), view -> {});
    assertEquals(new JsonPrimitive("Ada"), next(views, view -> view.getTotal() == 1).getMembers().get(0).getData());

    // A new screen enters before the old one leaves.
    Room second = alice.enterRoom("doc:7", view -> {});
    first.close();
    second.setTyping(true);
    assertEquals("alice", next(views, view -> !view.getTyping().isEmpty()).getTyping().get(0).getUserName());
    second.setTyping(false);
    second.setData(null);
    assertEquals(List.of(), next(views, view -> view.getMembers().get(0).getData() == null).getTyping());

    proxy.down();
    assertEquals(1, next(views, RoomView::isStale).getMembers().size());
    second.close();
    proxy.up();
    next(views, view -> !view.isStale() && view.getMembers().isEmpty());
  }

  @Test
  public void aRoomTokenIsReplacedAfterARefusal() throws Exception {
    Claims nothing = Claims.user("alice").seeingRooms(List.of("lobby"));
    PresenceClient alice = arrive("alice", clientOf("alice", NODE).tokens(refused -> sign(nothing)));
    BlockingQueue<RoomView> views = new LinkedBlockingQueue<>();
    alice.enterRoom("doc:6", views::add);
    assertEquals("forbidden", next(views, any -> true).getError().getCode());

    List<Boolean> calls = new CopyOnWriteArrayList<>();
    TokenSource grants =
        refused -> {
          calls.add(refused);
          return sign(refused ? nothing.seeingRooms(List.of("doc:*")) : nothing);
        };
    alice.enterRoom("doc:7", new RoomOptions().withGrant(grants), views::add);
    assertNull(next(views, view -> view.getTotal() == 1).getError());
    assertEquals(List.of(false, true), calls);
  }

  @Test
  public void closingEndsTheClientsThreads() {
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    arrive("alice").close();
    await(
        "no new thread keeps the program alive",
        () -> {
          Set<Thread> added = new HashSet<>(Thread.getAllStackTraces().keySet());
          added.removeAll(before);
          return added.stream().allMatch(Thread::isDaemon);
        });
  }
}
