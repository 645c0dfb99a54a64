package rollcall.sdk;

import org.jetbrains.annotations.NotNull;

/**
 * The activity of a state, which refines its availability. The name is long because
 * every screen of an Android app imports an {@code Activity} already. A value that only a newer node knows is {@link #UNKNOWN}.
 */
public enum PresenceActivity {
  AVAILABLE("Available"),
  INACTIVE("Inactive"),
  BUSY("Busy"),
  IN_A_CALL("InACall"),
  IN_A_CONFERENCE_CALL("InAConferenceCall"),
  IN_A_MEETING("InAMeeting"),
  DO_NOT_DISTURB("DoNotDisturb"),
  PRESENTING("Presenting"),
  URGENT_INTERRUPTIONS_ONLY("UrgentInterruptionsOnly"),
  FOCUSING("Focusing"),
  BE_RIGHT_BACK("BeRightBack"),
  AWAY("Away"),
  OFFLINE("Offline"),
  OFF_WORK("OffWork"),
  OUT_OF_OFFICE("OutOfOffice"),
  UNKNOWN("PresenceUnknown");

  private final String text;

  PresenceActivity(String text) {
    this.text = text;
  }

  /** Returns the value that the protocol calls so, or {@link #UNKNOWN}. */
  public static @NotNull PresenceActivity of(@NotNull String text) {
    return Json.constant(values(), text, UNKNOWN);
  }

  /** Returns the name in the protocol. */
  @Override
  public @NotNull String toString() {
    return text;
  }
}
