package rollcall.sdk;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/**
 * An application's access by HTTP. Keep one for each tenant. Its methods block, and throw a {@link RollcallException}.
 *
 * <p>A request is repeated for up to 20 s: at the next address if a node fails, after the time that a node asks for, and once with
 * a new token.
 */
public final class Backend {
  private static final int MOST_USERS = 650;

  private final Nodes nodes;

  private Backend(Nodes nodes) {
    this.nodes = nodes;
  }

  /** Begins a backend for the nodes at these addresses, such as {@code https://presence.example.com}. */
  public static @NotNull Builder builder(@NotNull String... servers) {
    return new Builder(Servers.parse(Arrays.asList(servers)));
  }

  public static final class Builder {
    private final List<HttpUrl> servers;
    private TokenSource tokens;
    private String tenant;
    private OkHttpClient http;

    private Builder(List<HttpUrl> servers) {
      this.servers = servers;
    }

    /** Required. It supplies an application's tokens or an API key, and is called on the thread of a request. */
    public @NotNull Builder tokens(@NotNull TokenSource tokens) {
      this.tokens = tokens;
      return this;
    }

    /** Names the tenant, for an API key that is valid for all. */
    public @NotNull Builder tenant(@NotNull String tenant) {
      if (!tenant.matches("[ -~]+")) {
        throw new IllegalArgumentException("a header has only ASCII, so use the GUID of the tenant " + tenant);
      }
      this.tenant = tenant;
      return this;
    }

    /** Uses the connections, proxy, certificates and interceptors of the program's own client. */
    public @NotNull Builder http(@NotNull OkHttpClient http) {
      this.http = http;
      return this;
    }

    public @NotNull Backend build() {
      if (tokens == null) {
        throw new IllegalStateException("a backend needs tokens(...)");
      }
      return new Backend(new Nodes(servers, tokens, tenant, http));
    }
  }

  /** Returns what others see of up to 650 users, under the ids or names that were asked for and in their order. */
  public @NotNull Map<String, Presence> read(@NotNull Collection<String> users) {
    return read("/v1/presence", users, Presence::new);
  }

  /**
   * Like {@link #read}, with what decides whether to send a push. It sees through appearing offline, and needs the scope {@code
   * Presence.Devices.Read.All}.
   */
  public @NotNull Map<String, Reach> readDevices(@NotNull Collection<String> users) {
    return read("/v1/presence?devices=true", users, Reach::new);
  }

  /** Publishes a source for a user, and returns when it is stored. */
  public void publish(@NotNull String user, @NotNull Source source) {
    JsonObject body = source.toJson();
    body.addProperty("user", user);
    nodes.write("/v1/publish", body);
  }

  /**
   * Returns a reader of all visible changes. It needs the scope {@code Presence.Changes.Read.All}.
   *
   * @param after the last checkpoint that was saved, {@link Feed#START}, or null to begin when the reader does
   */
  public @NotNull Feed feed(@Nullable String after) {
    return new Feed(nodes, after);
  }

  private <T> Map<String, T> read(String path, Collection<String> users, Function<JsonObject, T> convert) {
    List<String> asked = new ArrayList<>(new LinkedHashSet<>(users));
    if (asked.size() > MOST_USERS) {
      throw new RollcallException("too_many_ids", "one read has at most " + MOST_USERS + " users, not " + asked.size());
    }
    for (String user : asked) {
      // The node would split or skip the text, and the items would be taken for those of other users.
      if (user.trim().isEmpty() || user.contains(",") || user.contains(";")) {
        String why = "a name is empty, or has a comma or semicolon: use the user's id";
        throw new RollcallException("bad_id", why, 0, Collections.singletonList(user));
      }
    }
    if (asked.isEmpty()) {
      return Collections.emptyMap();
    }
    JsonObject body = new JsonObject();
    body.add("users", Json.array(asked));
    List<JsonObject> items = Json.objects(nodes.read(path, body), "items");
    if (items.size() != asked.size()) {
      throw new RollcallException("no_answer", "the answer has " + items.size() + " items for " + asked.size() + " users");
    }
    Map<String, T> found = new LinkedHashMap<>();
    for (int i = 0; i < items.size(); i++) {
      found.put(asked.get(i), convert.apply(items.get(i)));
    }
    return Collections.unmodifiableMap(found);
  }
}
