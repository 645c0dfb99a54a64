package rollcall.sdk;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.jetbrains.annotations.NotNull;

/**
 * A refusal by a node, with one of the protocol's codes, or a failure that the SDK has noticed:
 *
 * <ul>
 *   <li>{@code no_answer}: no node has answered in time. A write may or may not be stored.
 *   <li>{@code no_token}: the {@link TokenSource} has failed.
 *   <li>{@code closed}: the connection, the client or the feed has been closed.
 *   <li>{@code superseded}: another client uses the same endpoint, or a later call has undone this one.
 *   <li>{@code user_changed}: the {@link TokenSource} has supplied another user's token.
 *   <li>{@code older_node}: the node's release is before 2.0.0.
 * </ul>
 */
public final class RollcallException extends RuntimeException {
  private static final long serialVersionUID = 1;
  private static final long LONGEST_RETRY_MS = 3_600_000;

  private final String code;
  private final transient List<String> users;
  final long retryAfterMs;

  RollcallException(String code, String message) {
    this(code, message, 0, Collections.emptyList());
  }

  RollcallException(String code, String message, Throwable cause) {
    this(code, message + ": " + cause);
    initCause(cause);
  }

  RollcallException(String code, String message, long retryAfterMs, List<String> users) {
    super(code + ": " + message);
    this.code = code;
    this.retryAfterMs = Math.max(0, Math.min(retryAfterMs, LONGEST_RETRY_MS));
    this.users = users;
  }

  /** Reads an error frame, or the object in a field {@code error}. */
  static RollcallException from(JsonObject error) {
    return new RollcallException(
        Json.text(error, "code"), Json.text(error, "message"), Json.number(error, "retryAfterMs"), Json.texts(error, "users"));
  }

  /** Returns the stable name of the cause, such as {@code forbidden}. */
  public @NotNull String getCode() {
    return code;
  }

  /** Returns the time after which another attempt may succeed, or zero if waiting does not help. */
  public @NotNull Duration getRetryAfter() {
    return Duration.ofMillis(retryAfterMs);
  }

  /** Returns the users of a list who have caused the refusal. */
  public @NotNull List<String> getUsers() {
    return users == null ? Collections.emptyList() : users;
  }

  boolean is(String code) {
    return this.code.equals(code);
  }

  boolean needsToken() {
    return code.startsWith("token_");
  }
}
