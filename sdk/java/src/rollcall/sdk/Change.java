package rollcall.sdk;

import com.google.gson.JsonObject;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** One visible change in the feed. */
public final class Change extends Value {
  Change(JsonObject line) {
    super(line);
  }

  /** Returns the new presence. It has a user's name only if the nodes store names. */
  public @NotNull Presence getPresence() {
    return new Presence(Json.object(json, "item"));
  }

  /** Returns the GUID of the user's tenant in the feed of all tenants, and otherwise null. */
  public @Nullable String getTenant() {
    return Json.textOrNull(json, "tenant");
  }
}
