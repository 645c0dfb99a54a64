package rollcall.sdk;

import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** Whether a {@link PresenceClient} is connected, and why not. */
public final class ConnectionState {
  public enum Status {
    /** The client is trying to connect, for the first time or again. */
    CONNECTING,
    CONNECTED,
    /** The app is in the background, and the client needs no connection. */
    BACKGROUND,
    /** The client has stopped for good. */
    ENDED,
  }

  private final Status status;
  private final RollcallException error;

  ConnectionState(Status status, RollcallException error) {
    this.status = status;
    this.error = error;
  }

  public @NotNull Status getStatus() {
    return status;
  }

  /** Returns why the last attempt has failed or the client has given up, or null. */
  public @Nullable RollcallException getError() {
    return error;
  }

  @Override
  public @NotNull String toString() {
    return error == null ? status.toString() : status + " (" + error.getMessage() + ")";
  }
}
