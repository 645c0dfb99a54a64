package rollcall.sdk;

import com.google.gson.JsonObject;
import java.time.Instant;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** A user's presence as the caller may see it. */
public final class Presence extends Value {
  Presence(JsonObject item) {
    super(item);
  }

  Presence asStale() {
    JsonObject item = toJson();
    item.addProperty("stale", true);
    return new Presence(item);
  }

  /** Returns the user's id, such as {@code 8:orgid:GUID}. */
  public @NotNull String getUser() {
    return Json.text(json, "user");
  }

  /** Returns the name by which the caller has asked for the user, or null. */
  public @Nullable String getUserName() {
    return Json.textOrNull(json, "userName");
  }

  /** Returns the version. Of two versions of one user, the higher text is the newer. */
  public @NotNull String getVersion() {
    return Json.text(json, "version");
  }

  public @NotNull Availability getAvailability() {
    return Availability.of(Json.text(json, "availability"));
  }

  public @NotNull PresenceActivity getActivity() {
    return PresenceActivity.of(Json.text(json, "activity"));
  }

  /** Returns the kind of device that the state comes from. */
  public @NotNull Device getDevice() {
    return Device.of(Json.text(json, "device"));
  }

  /** Returns the last use of a device, or null if it is hidden or there was none. */
  public @Nullable Instant getLastActive() {
    return Json.timeOrNull(json, "lastActive");
  }

  public @Nullable Note getNote() {
    return json.has("note") ? new Note(Json.object(json, "note")) : null;
  }

  public boolean isOutOfOffice() {
    return json.has("outOfOffice");
  }

  /** Reports whether this is only the last known state of a watched user, because updates cannot arrive. */
  public boolean isStale() {
    return Json.flag(json, "stale");
  }
}
