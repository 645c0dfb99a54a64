package rollcall.sdk;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** A room at one moment, as the viewer may see it. */
public final class RoomView {
  private final List<RoomMember> members;
  private final List<RoomMember> typing;
  private final int total;
  private final boolean stale;
  private final RollcallException error;

  RoomView(Collection<RoomMember> members, Collection<RoomMember> typing, int total, boolean stale, RollcallException error) {
    this.members = Collections.unmodifiableList(new ArrayList<>(members));
    this.typing = Collections.unmodifiableList(new ArrayList<>(typing));
    this.total = total;
    this.stale = stale;
    this.error = error;
  }

  /** Returns the first members, ordered by their ids. */
  public @NotNull List<RoomMember> getMembers() {
    return members;
  }

  /** Returns up to ten members who are typing. */
  public @NotNull List<RoomMember> getTyping() {
    return typing;
  }

  /** Returns the number of all members, also of those who are not listed. */
  public int getTotal() {
    return total;
  }

  /** Reports whether this is only the last known view, because updates cannot arrive. */
  public boolean isStale() {
    return stale;
  }

  /** Returns why the node has refused or ended the entry, or null. The client tries again where that can help. */
  public @Nullable RollcallException getError() {
    return error;
  }

  @Override
  public @NotNull String toString() {
    return total + " members " + members + (stale ? ", stale" : "") + (error == null ? "" : ", " + error.getMessage());
  }
}
