package rollcall.sdk;

import com.google.gson.JsonElement;
import java.io.Closeable;
import org.jetbrains.annotations.Nullable;

/** The stay of one part of an app in a room. Those in the same room share one member, which leaves with the last of them. */
public final class Room implements Closeable {
  final RoomOptions options;
  final Listener<RoomView> listener;

  private final Context context;
  private final RoomEntry entry;

  Room(Context context, RoomEntry entry, RoomOptions options, Listener<RoomView> listener) {
    this.context = context;
    this.entry = entry;
    this.options = options;
    this.listener = listener;
  }

  /** Replaces the member's data, or removes it with null. */
  public void setData(@Nullable JsonElement data) {
    synchronized (context.lock) {
      entry.setData(data == null ? null : data.deepCopy());
    }
  }

  /** Call this with true at each key. Typing ends about 5 s after the last call, or at once with false. */
  public void setTyping(boolean typing) {
    synchronized (context.lock) {
      entry.setTyping(typing);
    }
  }

  /** Leaves the room. If this is called on the executor's only thread, the listener is not called afterwards. */
  @Override
  public void close() {
    synchronized (context.lock) {
      entry.remove(this);
    }
  }
}
