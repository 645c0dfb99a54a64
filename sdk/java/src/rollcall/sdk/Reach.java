package rollcall.sdk;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** How a user can be reached: what they have chosen, and which devices they use. Never show it to other users. */
public final class Reach extends Value {
  Reach(JsonObject item) {
    super(item);
  }

  /** Returns what others see. */
  public @NotNull Presence getPresence() {
    JsonObject item = toJson();
    item.remove("chosen");
    item.remove("devices");
    return new Presence(item);
  }

  /** Reports whether the other fields can be trusted. They are empty if the user's node has not answered, or without opt-in. */
  public boolean isKnown() {
    return json.has("devices");
  }

  /** Returns the chosen or planned status that is in force, also without a device, or null. */
  public @Nullable Availability getChosen() {
    return json.has("chosen") ? Availability.of(Json.text(Json.object(json, "chosen"), "availability")) : null;
  }

  /** Returns the end of that status, or null. */
  public @Nullable Instant getChosenUntil() {
    return Json.timeOrNull(Json.object(json, "chosen"), "until");
  }

  /** Returns one entry for each kind of device that has a session. */
  public @NotNull List<DeviceUse> getDevices() {
    List<DeviceUse> devices = new ArrayList<>();
    for (JsonObject fields : Json.objects(json, "devices")) {
      devices.add(new DeviceUse(fields));
    }
    return Collections.unmodifiableList(devices);
  }

  /** Reports whether the user is not to be disturbed, by choice or by a call or the calendar, also without a device. */
  public boolean isDoNotDisturb() {
    Availability chosen = getChosen();
    return isKnown() && (chosen != null ? chosen : getPresence().getAvailability()) == Availability.DO_NOT_DISTURB;
  }

  /**
   * Reports whether the user has used a connected computer within this time. Clients may report their use 30 s late. Where last
   * seen is off, a computer counts until it fades to idle.
   */
  public boolean isAtComputer(@NotNull Duration time) {
    Instant since = Instant.now().minus(time);
    for (DeviceUse device : getDevices()) {
      Instant used = device.getLastActive();
      boolean inUse = used != null ? used.isAfter(since) : device.getAvailability() == Availability.AVAILABLE;
      if (device.isConnected() && device.getDevice() != Device.MOBILE && inUse) {
        return true;
      }
    }
    return false;
  }
}
