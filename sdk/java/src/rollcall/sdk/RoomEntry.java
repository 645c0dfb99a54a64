package rollcall.sdk;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The client's one entry in a room, which all its {@link Room} handles share. */
final class RoomEntry {
  private static final long TYPING_EVERY_MS = 3_000;
  private static final int MOST_DATA_CHARACTERS = 1024; // far beyond the node's limit, and far below that of a frame

  // Members whom a new view lacks may be reconnecting too. They are kept at most until the later of these two times.
  private static final long KEEP_AFTER_LOSS_MS = 15_000;
  private static final long KEEP_AFTER_VIEW_MS = 12_000;

  private final Context context;
  private final String name;
  private final Errand errand;
  private final List<Room> handles = new ArrayList<>();

  private Tokens grants; // null if the client's own token must do
  private String sentGrant;
  private boolean entered; // on this connection
  private JsonElement data;

  // Times on the wall clock, or 0 for never.
  private long dataAt;
  private long typedAt;
  private long typingSentAt;

  private boolean live; // the node has sent a complete view on this connection, and sends its changes
  private final Map<String, RoomMember> members = new TreeMap<>();
  private final List<RoomMember> typists = new ArrayList<>();
  private int total;
  private RollcallException error;
  private final Map<String, RoomMember> kept = new TreeMap<>(); // from before a lost connection
  private long lostAt;
  private long keepUntil;
  private boolean viewChanged;

  RoomEntry(Context context, String name) {
    this.context = context;
    this.name = name;
    errand = new Errand(context.loop);
  }

  Room add(RoomOptions options, Listener<RoomView> listener) {
    if (options.data != null) {
      setData(options.data);
    }
    if (grants == null && options.grant != null) {
      grants = new Tokens(context, options.grant, this::refuse);
    }
    Room room = new Room(context, this, options, listener);
    handles.add(room);
    errand.request();
    viewChanged |= live || error != null;
    return room;
  }

  void remove(Room room) {
    context.callbacks.cancel(room);
    if (!handles.remove(room)) {
      return;
    }
    errand.request();
    if (!handles.isEmpty()) {
      return;
    }
    // A handle that comes before the node has been told begins anew.
    data = null;
    dataAt = 0;
    typedAt = 0;
    if (grants != null) {
      grants.cancel();
      grants = null;
    }
  }

  /** Reports whether neither the app nor the node knows of the entry any more. */
  boolean isOver() {
    return handles.isEmpty() && !entered;
  }

  void setData(JsonElement data) {
    if (data != null && data.toString().length() > MOST_DATA_CHARACTERS) {
      throw new IllegalArgumentException("a member's data may have 256 bytes");
    }
    this.data = data;
    dataAt = System.currentTimeMillis();
    errand.request();
  }

  void setTyping(boolean typing) {
    long now = System.currentTimeMillis();
    boolean nodeShowsTyping = typingSentAt != 0;
    typedAt = typing ? now : 0;
    if (typing ? Math.abs(now - typingSentAt) >= TYPING_EVERY_MS : nodeShowsTyping) {
      errand.request();
    }
  }

  /** Enters again after a refusal, since a new token may allow the room. */
  void tokenChanged() {
    if (error != null) {
      errand.request();
    }
  }

  void lose() {
    entered = false;
    typingSentAt = 0;
    errand.reset(true);
    suspend();
  }

  void send(Connection connection) {
    if (handles.isEmpty()) {
      if (entered && errand.begin(connection.roomFrames)) {
        leave(connection);
      }
      return;
    }
    String grant = grants == null ? null : grants.current();
    if (grants != null && grant == null) {
      return;
    }
    if (grant != null && !grant.equals(sentGrant)) {
      sentGrant = grant;
      errand.request();
    }
    if (errand.begin(connection.roomFrames)) {
      enter(connection, grant);
    }
  }

  private void enter(Connection connection, String grant) {
    boolean listens = true;
    for (Room room : handles) {
      listens &= room.options.listens;
    }
    JsonObject frame = Json.frame("enterRoom");
    frame.addProperty("room", name);
    frame.addProperty("size", size());
    if (grant != null) {
      frame.addProperty("grant", grant);
    }
    if (listens) {
      frame.addProperty("listen", true);
    } else {
      describeMember(frame);
    }
    entered = true;
    connection.request(frame, (answer, refusal) -> finish(refusal));
  }

  private void describeMember(JsonObject frame) {
    long now = System.currentTimeMillis();
    if (data != null) {
      frame.add("data", data);
    }
    if (dataAt != 0) {
      frame.addProperty("dataAgeMs", Math.max(0, now - dataAt));
    }
    // A frame for another reason must not prolong typing that has stopped long ago.
    boolean stillTyping = Math.abs(now - typedAt) < TYPING_EVERY_MS;
    frame.addProperty("typing", stillTyping);
    typingSentAt = stillTyping ? now : 0;
  }

  private void leave(Connection connection) {
    JsonObject frame = Json.frame("leaveRoom");
    frame.addProperty("room", name);
    connection.request(
        frame,
        (answer, refusal) -> {
          if (errand.finish(refusal)) {
            entered = false;
            clear();
          }
        });
  }

  private void finish(RollcallException refusal) {
    errand.finish(refusal);
    if (refusal != null) {
      refuse(refusal);
      return;
    }
    if (grants != null) {
      grants.accepted();
    }
    if (live && error != null) {
      error = null;
      viewChanged = true;
    }
  }

  private void refuse(RollcallException refusal) {
    error = refusal;
    viewChanged = true;
    if (grants != null && (refusal.needsToken() || refusal.is("forbidden"))) {
      grants.refused(sentGrant);
      sentGrant = null; // so that the same text is tried again too
    } else if (!live && refusal.retryAfterMs == 0) {
      clear();
    }
  }

  void receive(JsonObject frame) {
    if (frame.has("error")) {
      RollcallException ending = RollcallException.from(Json.object(frame, "error"));
      suspend();
      refuse(ending);
      if (ending.retryAfterMs > 0) {
        errand.requestAfter(ending.retryAfterMs);
      }
      return;
    }
    if (Json.flag(frame, "complete")) {
      beginView(Json.number(frame, "graceMs"));
    }
    if (!live) {
      return;
    }
    for (String user : Json.texts(frame, "left")) {
      members.remove(user);
    }
    for (JsonObject fields : Json.objects(frame, "members")) {
      RoomMember member = new RoomMember(fields);
      members.put(member.getUser(), member);
      kept.remove(member.getUser());
    }
    typists.clear();
    for (JsonObject fields : Json.objects(frame, "typing")) {
      typists.add(new RoomMember(fields));
    }
    total = (int) Json.number(frame, "total");
    if (members.size() >= size() || members.size() < total) {
      kept.clear(); // they may just be outside the window
    }
    viewChanged = true;
  }

  private void beginView(long graceMs) {
    if (!live) {
      kept.putAll(members);
      long longest = Math.max(lostAt + KEEP_AFTER_LOSS_MS, context.loop.now() + KEEP_AFTER_VIEW_MS);
      keepUntil = Math.min(lostAt + graceMs, longest);
    }
    live = true;
    error = null;
    members.clear();
  }

  /** Makes the view stale. */
  private void suspend() {
    if (live) {
      live = false;
      lostAt = context.loop.now();
      typists.clear();
      viewChanged = true;
    }
  }

  private void clear() {
    live = false;
    members.clear();
    kept.clear();
    typists.clear();
    total = 0;
  }

  private int size() {
    int size = 0;
    for (Room room : handles) {
      size = Math.max(size, room.options.size);
    }
    return size;
  }

  void show() {
    if (live && !kept.isEmpty() && context.loop.reached(keepUntil)) {
      kept.clear();
      viewChanged = true;
    }
    if (!viewChanged) {
      return;
    }
    viewChanged = false;
    Map<String, RoomMember> all = new TreeMap<>(kept);
    all.putAll(members);
    RoomView view = new RoomView(all.values(), typists, total + kept.size(), !live, error);
    for (Room room : handles) {
      context.callbacks.post(room, () -> room.listener.on(view));
    }
  }
}
