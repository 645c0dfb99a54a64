package rollcall.sdk;

import org.jetbrains.annotations.NotNull;

/** The coarse part of a state. A value that only a newer node knows is {@link #UNKNOWN}. */
public enum Availability {
  AVAILABLE("Available"),
  AVAILABLE_IDLE("AvailableIdle"),
  BUSY("Busy"),
  BUSY_IDLE("BusyIdle"),
  DO_NOT_DISTURB("DoNotDisturb"),
  BE_RIGHT_BACK("BeRightBack"),
  AWAY("Away"),
  OFFLINE("Offline"),
  UNKNOWN("PresenceUnknown");

  private final String text;

  Availability(String text) {
    this.text = text;
  }

  /** Returns the value that the protocol calls so, or {@link #UNKNOWN}. */
  public static @NotNull Availability of(@NotNull String text) {
    return Json.constant(values(), text, UNKNOWN);
  }

  /** Returns the name in the protocol. */
  @Override
  public @NotNull String toString() {
    return text;
  }
}
