package rollcall.sdk;

import com.google.gson.JsonObject;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;

/** An access token, and the time at which to replace it. */
final class Token {
  private static final long MARGIN_MS = 120_000;

  final String text;

  /** The cluster's time in milliseconds. An API key or an opaque token is used until a node objects. */
  final long renewAt;

  /** Throws if the text cannot be a token. The message leaves out the text, which may be secret. */
  Token(String supplied) {
    text = supplied == null ? "" : supplied.trim().replaceFirst("^Bearer ", "");
    if (!text.matches("[!-~]+")) {
      throw new IllegalArgumentException("the result is empty, or has characters that no token has");
    }
    JsonObject claims = claims(text);
    long expires = 1000 * Json.number(claims, "exp");
    long life = expires - 1000 * Json.number(claims, "iat");
    renewAt = expires == 0 ? Long.MAX_VALUE : expires - Math.min(MARGIN_MS, life / 4);
  }

  private static JsonObject claims(String token) {
    String[] parts = token.split("\\.");
    if (parts.length != 3) {
      return new JsonObject();
    }
    try {
      return Json.parse(new String(Base64.getUrlDecoder().decode(parts[1]), StandardCharsets.UTF_8));
    } catch (ProtocolException | IllegalArgumentException e) {
      return new JsonObject(); // the node judges it
    }
  }
}
