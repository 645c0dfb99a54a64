package rollcall.sdk;

import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The users of all watches, and their states. A state is kept until the node confirms a list without its user: a node that has
 * never heard of the removal would not send the state again.
 */
final class WatchList {
  private static final int MOST_USERS = 1000;
  private static final int MOST_BYTES = 47 << 10; // of a hello's 64 KiB, the token may take 17
  private static final Pattern GUID = Pattern.compile("(?i)([0-9a-f-]{36}/)?(8:orgid:)?[0-9a-f]{8}(-?[0-9a-f]{4}){4}[0-9a-f]{8}");

  private static final class State {
    final Presence live;
    boolean inStream = true; // the present stream has sent it, and sends its changes
    private Presence stale;

    State(Presence live) {
      this.live = live;
    }

    Presence stale() {
      if (stale == null) {
        stale = live.asStale();
      }
      return stale;
    }
  }

  private final Context context;
  private final Errand errand;
  private final Set<Watch> watches = new LinkedHashSet<>();
  private final Map<String, State> states = new HashMap<>(); // by the key of the user's id
  private final Map<String, String> ids = new HashMap<>(); // from the key of a name or address to that of the id

  private Set<String> wanted = new LinkedHashSet<>(); // as the app has written them
  private Set<String> sent = wanted;
  private boolean connected;
  private boolean listChanged;
  private boolean statesChanged;

  WatchList(Context context) {
    this.context = context;
    errand = new Errand(context.loop);
  }

  /** Returns one text for all spellings of an id, and another for those of a name. */
  static String keyOf(String user) {
    String text = user.trim();
    if (GUID.matcher(text).matches()) {
      return text.toLowerCase(Locale.ROOT).replace("8:orgid:", "").replace("-", "");
    }
    return text.startsWith("name:") || text.startsWith("8:orgid:") ? text : "name:" + text;
  }

  void update(Watch watch) {
    if (watch.users().isEmpty()) {
      watches.remove(watch);
    } else {
      watches.add(watch);
    }
    listChanged = true;
    statesChanged = true;
    context.loop.wake();
  }

  Presence presenceOf(String key) {
    State state = states.get(idOf(key));
    if (state == null) {
      return null;
    }
    return connected && state.inStream ? state.live : state.stale();
  }

  void greet(JsonObject hello) {
    collect();
    errand.reset(false);
    describe(hello);
  }

  void welcomed(boolean resumed) {
    if (!resumed) {
      for (State state : states.values()) {
        state.inStream = false;
      }
    }
    // Only the answer to a watch frame confirms a removal, and has the ids of mail addresses.
    if (!idsOf(sent).containsAll(states.keySet()) || hasUnknownAddress()) {
      errand.request();
    }
    setConnected(true);
  }

  void setConnected(boolean connected) {
    this.connected = connected;
    statesChanged = true;
  }

  void repeatAfter(long delayMs) {
    errand.requestAfter(delayMs);
  }

  void refuse(List<String> users) {
    for (String user : users) {
      State state = states.get(idOf(keyOf(user)));
      if (state != null) {
        state.inStream = false;
      }
    }
    statesChanged = true;
  }

  void receive(JsonObject batch) {
    for (JsonObject item : Json.objects(batch, "items")) {
      String id = keyOf(Json.text(item, "user"));
      if (item.has("userName")) {
        String name = Json.text(item, "userName");
        ids.put(name.startsWith("name:") ? name : "name:" + name, id);
      }
      states.put(id, new State(new Presence(item)));
    }
    statesChanged = true;
  }

  void send(Connection connection) {
    collect();
    if (!errand.begin(connection.watchFrames)) {
      return;
    }
    JsonObject frame = Json.frame("watch");
    frame.addProperty("sentAt", context.time.micros());
    describe(frame);
    connection.request(frame, this::finish);
  }

  void show() {
    if (!statesChanged) {
      return;
    }
    statesChanged = false;
    for (Watch watch : watches) {
      watch.show();
    }
  }

  private void describe(JsonObject frame) {
    frame.add("watchList", Json.array(wanted));
    sent = wanted;
  }

  private void finish(JsonObject answer, RollcallException refusal) {
    if (!errand.finish(refusal)) {
      return;
    }
    if (refusal != null) {
      context.report(refusal);
      return;
    }
    JsonObject addresses = Json.object(answer, "ids");
    for (String address : addresses.keySet()) {
      for (String user : sent) {
        if (user.trim().equalsIgnoreCase(address)) {
          ids.put(keyOf(user), keyOf(Json.text(addresses, address)));
        }
      }
    }
    leaveOut("subscription_limit", "the list is full, so some users are not watched", Json.texts(answer, "refused"));
    forgetOthers();
    statesChanged = true;
  }

  private void forgetOthers() {
    collect();
    List<String> users = new ArrayList<>(sent);
    users.addAll(wanted);
    states.keySet().retainAll(idsOf(users));
    Set<String> keys = new HashSet<>();
    for (String user : users) {
      keys.add(keyOf(user));
    }
    ids.keySet().retainAll(keys);
  }

  /** Unites the users of all watches. It leaves out those who would make the node refuse the whole list. */
  private void collect() {
    if (!listChanged) {
      return;
    }
    listChanged = false;
    Set<String> users = new LinkedHashSet<>();
    for (Watch watch : watches) {
      users.addAll(watch.users());
    }
    Set<String> fitting = new LinkedHashSet<>();
    List<String> invalid = new ArrayList<>();
    List<String> surplus = new ArrayList<>();
    int bytes = 0;
    for (String user : users) {
      int size = new JsonPrimitive(user).toString().getBytes(StandardCharsets.UTF_8).length + 1;
      if (user.contains(",") || user.contains(";")) {
        invalid.add(user);
      } else if (fitting.size() == MOST_USERS || bytes + size > MOST_BYTES) {
        surplus.add(user);
      } else {
        fitting.add(user);
        bytes += size;
      }
    }
    leaveOut("bad_id", "a name with a comma or semicolon cannot be watched: use the user's id", invalid);
    leaveOut("subscription_limit", "a client watches at most 1,000 users, whose names may have 47 KiB", surplus);
    if (!fitting.equals(wanted)) {
      wanted = fitting;
      errand.request();
    }
  }

  private void leaveOut(String code, String why, List<String> users) {
    if (!users.isEmpty()) {
      context.report(new RollcallException(code, why, 0, Collections.unmodifiableList(users)));
      refuse(users);
    }
  }

  private boolean hasUnknownAddress() {
    for (String user : sent) {
      if (user.contains("@") && !ids.containsKey(keyOf(user))) {
        return true;
      }
    }
    return false;
  }

  private String idOf(String key) {
    String id = ids.get(key);
    return id != null ? id : key;
  }

  private Set<String> idsOf(Collection<String> users) {
    Set<String> found = new HashSet<>();
    for (String user : users) {
      found.add(idOf(keyOf(user)));
    }
    return found;
  }
}
