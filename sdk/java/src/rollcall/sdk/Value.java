package rollcall.sdk;

import com.google.gson.JsonObject;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** An immutable value of the protocol. Two are equal if their types and fields are. */
public abstract class Value {
  /** Never changed, and never handed to the app. */
  final JsonObject json;

  Value(JsonObject json) {
    this.json = json;
  }

  /** Returns a copy of all fields as the protocol names them, also of those without a getter. */
  public final @NotNull JsonObject toJson() {
    return json.deepCopy();
  }

  @Override
  public final boolean equals(@Nullable Object other) {
    return other != null && other.getClass() == getClass() && ((Value) other).json.equals(json);
  }

  @Override
  public final int hashCode() {
    return json.hashCode();
  }

  @Override
  public final @NotNull String toString() {
    return json.toString();
  }
}
