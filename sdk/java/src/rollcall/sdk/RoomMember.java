package rollcall.sdk;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** A person in a room, with all their devices. */
public final class RoomMember extends Value {
  RoomMember(JsonObject member) {
    super(member);
  }

  public @NotNull String getUser() {
    return Json.text(json, "user");
  }

  /** Returns the name in the member's token, or null. */
  public @Nullable String getUserName() {
    return Json.textOrNull(json, "userName");
  }

  public @NotNull Availability getAvailability() {
    return Availability.of(Json.text(json, "availability"));
  }

  public @NotNull PresenceActivity getActivity() {
    return PresenceActivity.of(Json.text(json, "activity"));
  }

  /** Returns a copy of the member's data, or null. It comes from the member's client, so do not trust it. */
  public @Nullable JsonElement getData() {
    return Json.copyOrNull(json, "data");
  }
}
