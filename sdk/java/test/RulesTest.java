package rollcall.sdk;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.junit.Test;

/** Rules for situations that a single node causes rarely or never. The loop takes no turn, so its time stands still. */
public final class RulesTest {
  private final Context context = new Context(Runnable::run, error -> {});
  private final Route route = new Route(context.loop, Servers.parse(List.of("https://a.example", "https://b.example")));
  private final RoomEntry room = new RoomEntry(context, "doc:7");

  /** Parses leniently, so names need no quotation marks. */
  private static JsonObject json(String text) {
    return JsonParser.parseString(text).getAsJsonObject();
  }

  @Test
  public void theNumbersOfASignatureGetAFixedLength() {
    // DER leaves out leading zeros, and adds one before a high bit.
    String low = "11".repeat(31);
    String high = "ee".repeat(32);
    HexFormat hex = HexFormat.of();
    assertEquals("00" + low + high, hex.formatHex(TokenSigner.concatenated(hex.parseHex("3044021f" + low + "022100" + high))));
    assertEquals(high + "00" + low, hex.formatHex(TokenSigner.concatenated(hex.parseHex("3044022100" + high + "021f" + low))));
  }

  @Test
  public void aLeavingNodesAddressIsUsedUntilItFails() {
    route.move(json("{url: 'https://c.example'}"));
    assertEquals("c.example", route.address().host());
    assertTrue(route.isDue());
    route.failed(0);
    assertEquals("b.example", route.address().host());
    assertTrue(route.isDue());
  }

  @Test
  public void aMoveKeepsTlsAndWaitsAsTold() {
    route.move(json("{url: 'http://c.example', delayMs: 700}"));
    assertEquals("https://b.example/", route.address().toString());
    assertFalse(route.isDue());
  }

  @Test
  public void allAddressesAreTriedBeforeAWait() {
    route.failed(5000);
    assertEquals("b.example", route.address().host());
    assertTrue(route.isDue());
    route.failed(5000);
    assertFalse(route.isDue());
  }

  /** Returns the members whom a view shows after a reconnect, when it had a and b before. */
  private List<String> membersAfter(int size, String newView) {
    List<String> members = new ArrayList<>();
    room.add(new RoomOptions().withSize(size), view -> view.getMembers().forEach(member -> members.add(member.getUser())));
    room.receive(json("{complete: true, total: 2, members: [{user: a}, {user: b}]}"));
    room.lose();
    room.receive(json(newView));
    room.show();
    context.callbacks.flush();
    return members;
  }

  @Test
  public void aMemberWhoMayBeReconnectingIsKept() {
    assertEquals(List.of("a", "b"), membersAfter(50, "{complete: true, graceMs: 15000, total: 1, members: [{user: a}]}"));
  }

  @Test
  public void aMemberIsNotKeptBeyondTheGrace() {
    assertEquals(List.of("a"), membersAfter(50, "{complete: true, graceMs: 0, total: 1, members: [{user: a}]}"));
  }

  @Test
  public void aMemberIsNotKeptInAFullWindow() {
    assertEquals(List.of("a", "c"), membersAfter(2, "{complete: true, graceMs: 15000, total: 2, members: [{user: a}, {user: c}]}"));
  }
}
