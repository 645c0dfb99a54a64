package rollcall.sdk;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.time.Duration;
import org.jetbrains.annotations.NotNull;

/** One source of a user's presence, to be published. Each {@code with} method returns a changed copy. */
public final class Source extends Value {
  private Source(JsonObject fields) {
    super(fields);
  }

  private static Source of(String source) {
    return new Source(new JsonObject()).with("source", source);
  }

  /** Returns a chosen status. {@link Availability#OFFLINE} makes the user appear offline. */
  public static @NotNull Source status(@NotNull Availability availability) {
    return of("preferred").with("availability", availability.toString());
  }

  /** Returns the end of a chosen status. */
  public static @NotNull Source noStatus() {
    return of("preferred").cleared();
  }

  /** Returns a note of up to 280 characters. An empty text without data removes the note. */
  public static @NotNull Source note(@NotNull String text) {
    return of("note").with("note", text);
  }

  /** Returns a call that the user is in. Only a backend may publish it. */
  public static @NotNull Source call(@NotNull String id) {
    return of("call").with("key", id);
  }

  /** Returns the state of an application's session, which counts like a device. */
  public static @NotNull Source session(
      @NotNull String id, @NotNull Availability availability, @NotNull PresenceActivity activity) {
    return of("app").with("key", id).with("availability", availability.toString()).with("activity", activity.toString());
  }

  /** Returns any other source, with the fields that the protocol gives it. */
  public static @NotNull Source fromJson(@NotNull JsonObject fields) {
    return new Source(fields.deepCopy());
  }

  /** Sets the time after which the source ends by itself. */
  public @NotNull Source withDuration(@NotNull Duration duration) {
    return with("duration", duration.toString());
  }

  /** Gives a note up to 256 bytes of the app's own data. */
  public @NotNull Source withData(@NotNull JsonElement data) {
    return with("data", data.deepCopy());
  }

  /** Returns the removal of this source, such as the end of a call. */
  public @NotNull Source cleared() {
    JsonObject fields = new JsonObject();
    fields.add("source", json.get("source"));
    if (json.has("key")) {
      fields.add("key", json.get("key"));
    }
    fields.addProperty("clear", true);
    return new Source(fields);
  }

  private Source with(String name, String value) {
    return with(name, new JsonPrimitive(value));
  }

  private Source with(String name, JsonElement value) {
    JsonObject fields = toJson();
    fields.add(name, value);
    return new Source(fields);
  }
}
