package rollcall.sdk;

import com.google.gson.JsonObject;
import java.time.Instant;
import org.jetbrains.annotations.NotNull;
import org.jetbrains.annotations.Nullable;

/** A user's devices of one kind. If some of them are connected, it describes only those. */
public final class DeviceUse extends Value {
  DeviceUse(JsonObject fields) {
    super(fields);
  }

  public @NotNull Device getDevice() {
    return Device.of(Json.text(json, "device"));
  }

  /** Reports false in the background, asleep, and in the grace period. */
  public boolean isConnected() {
    return Json.flag(json, "connected");
  }

  /** Returns the device's own availability, after fading. */
  public @NotNull Availability getAvailability() {
    return Availability.of(Json.text(json, "availability"));
  }

  /** Returns the last report of input, or null where last seen is off. */
  public @Nullable Instant getLastActive() {
    return Json.timeOrNull(json, "lastActive");
  }
}
