package rollcall.sdk;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** A user's note. Text and data come from that user's client: show them as text, and check the data's form. */
public final class Note extends Value {
  Note(JsonObject note) {
    super(note);
  }

  /** Returns the text, which may be empty if there is data. */
  public @NotNull String getText() {
    return Json.text(json, "content");
  }

  /** Returns a copy of the app's own data, or null. */
  public @Nullable JsonElement getData() {
    return Json.copyOrNull(json, "data");
  }

  public boolean isPinned() {
    return Json.flag(json, "pinned");
  }
}
