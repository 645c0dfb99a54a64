package rollcall.sdk;

import com.google.gson.JsonObject;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.interfaces.ECKey;
import java.security.interfaces.RSAKey;
import java.time.Duration;
import java.util.Base64;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.jetbrains.annotations.NotNull;

/** Signs a backend's own tokens. Its key belongs on a server, never into an app. */
public final class TokenSigner {
  private static final Duration LONGEST_LIFE = Duration.ofHours(25);
  private static final int P256_BYTES = 32;

  private interface Algorithm {
    byte[] sign(byte[] content) throws GeneralSecurityException;
  }

  private final String header;
  private final Algorithm algorithm;

  private TokenSigner(String name, Algorithm algorithm) {
    this.header = encode("{\"alg\":\"" + name + "\",\"typ\":\"JWT\"}");
    this.algorithm = algorithm;
  }

  /** Returns a signer for HS256. The secret is one line of the node's {@code token-secret-file}. */
  public static @NotNull TokenSigner withSecret(@NotNull String secret) {
    String line = secret.trim();
    if (line.length() < 32 || line.contains("\n")) {
      throw new IllegalArgumentException("a secret is one line of at least 32 characters");
    }
    SecretKeySpec key = new SecretKeySpec(line.getBytes(StandardCharsets.UTF_8), "HmacSHA256");
    return new TokenSigner(
        "HS256",
        content -> {
          Mac mac = Mac.getInstance("HmacSHA256");
          mac.init(key);
          return mac.doFinal(content);
        });
  }

  /** Returns a signer for ES256 or RS256. The node has the public key in its {@code token-key}. */
  public static @NotNull TokenSigner withKey(@NotNull PrivateKey key) {
    if (key instanceof ECKey && ((ECKey) key).getParams().getCurve().getField().getFieldSize() == 8 * P256_BYTES) {
      return new TokenSigner("ES256", content -> concatenated(signature("SHA256withECDSA", key, content)));
    }
    if (key instanceof RSAKey && ((RSAKey) key).getModulus().bitLength() >= 2048) {
      return new TokenSigner("RS256", content -> signature("SHA256withRSA", key, content));
    }
    throw new IllegalArgumentException("the key must be of the curve P-256, or of RSA with at least 2,048 bits");
  }

  /** Returns a token that is valid from now on, for 1 s to 25 h. */
  public @NotNull String sign(@NotNull Claims claims, @NotNull Duration life) {
    if (life.getSeconds() < 1 || life.compareTo(LONGEST_LIFE) > 0) {
      throw new IllegalArgumentException("a token lasts 1 s to 25 h, not " + life);
    }
    long now = System.currentTimeMillis() / 1000;
    JsonObject payload = claims.toJson();
    payload.addProperty("iat", now);
    payload.addProperty("exp", now + life.getSeconds());
    String content = header + "." + encode(payload.toString());
    try {
      return content + "." + encode(algorithm.sign(content.getBytes(StandardCharsets.US_ASCII)));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this runtime cannot sign with the key", e);
    }
  }

  private static byte[] signature(String algorithm, PrivateKey key, byte[] content) throws GeneralSecurityException {
    Signature signature = Signature.getInstance(algorithm);
    signature.initSign(key);
    signature.update(content);
    return signature.sign();
  }

  /** Converts a DER sequence of two integers to the two numbers of fixed length that a token has. Java 8 has only the former. */
  static byte[] concatenated(byte[] der) {
    byte[] numbers = new byte[2 * P256_BYTES];
    int at = 2; // behind the sequence's tag and length
    for (int end = P256_BYTES; end <= numbers.length; end += P256_BYTES) {
      int length = der[at + 1];
      int digits = Math.min(length, P256_BYTES); // without the zero that keeps a number positive
      at += 2 + length;
      System.arraycopy(der, at - digits, numbers, end - digits, digits);
    }
    return numbers;
  }

  private static String encode(String text) {
    return encode(text.getBytes(StandardCharsets.UTF_8));
  }

  private static String encode(byte[] bytes) {
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
  }
}
