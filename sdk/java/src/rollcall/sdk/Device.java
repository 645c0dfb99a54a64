package rollcall.sdk;

import org.jetbrains.annotations.NotNull;

/** A kind of device. A client is one of the first three. */
public enum Device {
  DESKTOP("Desktop"),
  WEB("Web"),
  MOBILE("Mobile"),
  APP("App"),
  UNKNOWN("Unknown");

  private final String text;

  Device(String text) {
    this.text = text;
  }

  /** Returns the value that the protocol calls so, or {@link #UNKNOWN}. */
  public static @NotNull Device of(@NotNull String text) {
    return Json.constant(values(), text, UNKNOWN);
  }

  /** Returns the name in the protocol. */
  @Override
  public @NotNull String toString() {
    return text;
  }
}
