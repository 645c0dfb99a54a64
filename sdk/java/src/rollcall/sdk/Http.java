package rollcall.sdk;

import com.google.gson.JsonObject;
import java.io.IOException;
import java.util.Collections;
import okhttp3.OkHttpClient;
import okhttp3.Response;

/** The rules for HTTP that a connection and a backend share. */
final class Http {
  private static final long LONGEST_ERROR = 64 << 10;

  private Http() {}

  /** Begins a client like the app's own, which may be null. It follows no redirect, which could pass a token to a stranger. */
  static OkHttpClient.Builder builder(OkHttpClient own) {
    return (own == null ? new OkHttpClient.Builder() : own.newBuilder()).followRedirects(false);
  }

  /** Returns a header's whole number, or 0. */
  static long number(Response response, String header) {
    String value = response.header(header, "");
    return value.matches("[0-9]{1,18}") ? Long.parseLong(value) : 0;
  }

  /** Returns the error of an answer that is no success. */
  static RollcallException refusal(Response response) {
    try {
      JsonObject error = Json.object(Json.parse(response.peekBody(LONGEST_ERROR).string()), "error");
      if (error.has("code")) {
        return RollcallException.from(error);
      }
    } catch (IOException | RuntimeException e) {
      // A proxy has answered, or OkHttp has closed the body of a failed handshake. The status is all that is known.
    }
    String message = response.request().url() + " has answered " + response.code() + " " + response.message();
    return new RollcallException("no_answer", message, 1000 * Math.min(number(response, "Retry-After"), 60), Collections.emptyList());
  }
}
