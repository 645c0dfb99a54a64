package rollcall.sdk;

import java.io.Closeable;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** The users whom one part of an app watches. The watches of a client share its list of up to 1,000 users. */
public final class Watch implements Closeable {
  @FunctionalInterface
  public interface Listener {
    /**
     * Gets a user's first presence and each later one, also when it becomes {@link Presence#isStale stale}.
     *
     * @param user the user as the watch has named them
     */
    void onPresence(@NotNull String user, @NotNull Presence presence);
  }

  /** One user of this watch. It is also the key of that user's callback. */
  private static final class Row {
    final String key;
    Presence shown;

    Row(String user) {
      key = WatchList.keyOf(user);
    }
  }

  private final Context context;
  private final WatchList list;
  private final Listener listener;
  private Map<String, Row> rows = new LinkedHashMap<>();

  Watch(Context context, WatchList list, Listener listener) {
    this.context = context;
    this.list = list;
    this.listener = listener;
  }

  /**
   * Replaces the users. It may be called at each step of a scroll.
   *
   * @param users ids, names or mail addresses. Write a tenant only before the users of another one
   */
  public void setUsers(@NotNull Collection<String> users) {
    String[] wanted = users.toArray(new String[0]);
    synchronized (context.lock) {
      Map<String, Row> next = new LinkedHashMap<>();
      for (String user : wanted) {
        next.put(user, rows.containsKey(user) ? rows.get(user) : new Row(user));
      }
      for (String user : rows.keySet()) {
        if (!next.containsKey(user)) {
          context.callbacks.cancel(rows.get(user));
        }
      }
      rows = next;
      list.update(this);
    }
  }

  /** Returns the newest presence of one of the users, or null if none has arrived. */
  public @Nullable Presence get(@NotNull String user) {
    synchronized (context.lock) {
      Row row = rows.get(user);
      return row == null ? null : row.shown;
    }
  }

  /** Stops watching. If this is called on the executor's only thread, the listener is not called afterwards. */
  @Override
  public void close() {
    setUsers(Collections.emptyList());
  }

  Collection<String> users() {
    return rows.keySet();
  }

  /** Tells the listener of each user whose presence is not the one that it has. */
  void show() {
    for (Map.Entry<String, Row> entry : rows.entrySet()) {
      String user = entry.getKey();
      Row row = entry.getValue();
      Presence presence = list.presenceOf(row.key);
      Presence before = row.shown;
      if (presence == null || presence == before) {
        continue;
      }
      row.shown = presence;
      if (!presence.equals(before)) {
        context.callbacks.post(row, () -> listener.onPresence(user, presence));
      }
    }
  }
}
