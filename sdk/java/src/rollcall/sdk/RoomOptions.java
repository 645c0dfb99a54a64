package rollcall.sdk;

import com.google.gson.JsonElement;
import org.jetbrains.annotations.NotNull;

/** How to be in a room. Each {@code with} method returns a changed copy. */
public final class RoomOptions {
  final int size;
  final boolean listens;
  final JsonElement data; // or null
  final TokenSource grant; // or null

  /** A member without data, who sees the first 50 members. */
  public RoomOptions() {
    this(50, false, null, null);
  }

  private RoomOptions(int size, boolean listens, JsonElement data, TokenSource grant) {
    this.size = size;
    this.listens = listens;
    this.data = data;
    this.grant = grant;
  }

  /** Sets the number of members to list, up to 200. */
  public @NotNull RoomOptions withSize(int size) {
    if (size < 0 || size > 200) {
      throw new IllegalArgumentException("a room lists 0 to 200 members, not " + size);
    }
    return new RoomOptions(size, listens, data, grant);
  }

  /** Watches without being a member, as a token that may not publish must. */
  public @NotNull RoomOptions withoutMembership() {
    return new RoomOptions(size, true, data, grant);
  }

  /** Gives the member up to 256 bytes of the app's own data. */
  public @NotNull RoomOptions withData(@NotNull JsonElement data) {
    return new RoomOptions(size, listens, data.deepCopy(), grant);
  }

  /** Supplies room tokens, for a room that the client's own token does not allow. */
  public @NotNull RoomOptions withGrant(@NotNull TokenSource grant) {
    return new RoomOptions(size, listens, data, grant);
  }
}
