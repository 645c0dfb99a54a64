package rollcall.sdk;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.Collection;
import org.jetbrains.annotations.NotNull;

/** What a token says, apart from its times. Each method that is not static returns a changed copy. */
public final class Claims extends Value {
  private Claims(JsonObject claims) {
    super(claims);
  }

  /** Returns the claims of a user, who sees nobody else until a grant or a scope says so. */
  public static @NotNull Claims user(@NotNull String name) {
    return new Claims(new JsonObject()).with("sub", name);
  }

  /** Returns the claims of a backend, which must never reach an app. Without a scope it may do all but read devices. */
  public static @NotNull Claims application(@NotNull String name) {
    return new Claims(new JsonObject()).with("rollcall_app", name);
  }

  /** Sets the token's only permissions, separated by spaces. */
  public @NotNull Claims withScope(@NotNull String scope) {
    return with("scope", scope);
  }

  /** Sets any claim, such as that of the node's {@code tenant-claim}, {@code iss} or {@code aud}. */
  public @NotNull Claims with(@NotNull String name, @NotNull String value) {
    return with(name, new JsonPrimitive(value));
  }

  public @NotNull Claims with(@NotNull String name, @NotNull JsonElement value) {
    JsonObject claims = toJson();
    claims.add(name, value.deepCopy());
    return new Claims(claims);
  }

  /** Grants the sight of these users. */
  public @NotNull Claims seeingUsers(@NotNull Collection<String> users) {
    return seeing("users", users);
  }

  /** Grants the sight of the members of these groups. */
  public @NotNull Claims seeingGroups(@NotNull Collection<String> groups) {
    return seeing("groups", groups);
  }

  /** Grants these rooms. A name that ends with {@code *} is a prefix. */
  public @NotNull Claims seeingRooms(@NotNull Collection<String> rooms) {
    return seeing("rooms", rooms);
  }

  private Claims seeing(String list, Collection<String> entries) {
    JsonObject grant = Json.object(json, "sees").deepCopy();
    grant.add(list, Json.array(entries));
    return with("sees", grant);
  }
}
