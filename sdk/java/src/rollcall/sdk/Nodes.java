package rollcall.sdk;

import com.google.gson.JsonObject;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import okhttp3.Call;
import okhttp3.HttpUrl;
import okhttp3.MediaType;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.RequestBody;
import okhttp3.Response;

/** Sends a backend's requests. It keeps the token, and stays with a node until that fails. */
final class Nodes {
  private static final MediaType JSON = MediaType.parse("application/json");
  private static final long PATIENCE_MS = 20_000;
  private static final long LEARN_TIME_EVERY_MS = 600_000;

  /** One try at one node. */
  final class Attempt {
    private final int server = current;
    private final Token token = token();

    Request.Builder request(String path, JsonObject body) {
      HttpUrl base = servers.get(server);
      HttpUrl url = HttpUrl.parse(base.toString().replaceFirst("/+$", "") + path);
      Request.Builder request = new Request.Builder().url(url).header("Authorization", "Bearer " + token.text);
      if (tenant != null) {
        request.header("Rollcall-Tenant", tenant);
      }
      return body == null ? request : request.post(RequestBody.create(JSON, body.toString()));
    }

    /** Returns a successful answer, which the caller must close. */
    Response open(Call call) throws IOException {
      Response response = call.execute();
      time.learn(Http.number(response, "Rollcall-Time"));
      if (response.isSuccessful()) {
        return response;
      }
      try (Response failed = response) {
        throw Http.refusal(failed);
      }
    }

    /** Prepares the next attempt after this one has failed, and reports whether one can help. */
    boolean recover(RollcallException error) {
      if (error.needsToken()) {
        refuse(token);
        return true;
      }
      if (isOfThisNode(error)) {
        current = (server + 1) % servers.size();
        return true;
      }
      return error.retryAfterMs > 0;
    }

    RollcallException unanswered(IOException cause) {
      return new RollcallException("no_answer", servers.get(server).toString(), cause);
    }
  }

  final OkHttpClient endless;

  private final OkHttpClient http;
  private final List<HttpUrl> servers;
  private final TokenSource source;
  private final String tenant; // or null
  private final ClusterTime time = new ClusterTime();
  private volatile int current;
  private volatile long timeAskedAt; // on the wall clock

  // Guarded by this.
  private Token token;
  private boolean refused;

  Nodes(List<HttpUrl> servers, TokenSource source, String tenant, OkHttpClient own) {
    this.servers = servers;
    this.source = source;
    this.tenant = tenant;
    // A node answers within 5 s, but may let a new feed wait for 8 s.
    http = Http.builder(own).connectTimeout(3, TimeUnit.SECONDS).readTimeout(10, TimeUnit.SECONDS).build();
    // The program's own client may limit the time of a whole call, and a feed is one call without an end.
    endless = http.newBuilder().callTimeout(0, TimeUnit.SECONDS).build();
  }

  private static boolean isOfThisNode(RollcallException error) {
    return error.is("no_answer") || error.is("going_away") || error.is("no_gateway") || error.is("moved");
  }

  private synchronized Token token() {
    if (token != null && time.millis() < token.renewAt) {
      return token;
    }
    try {
      token = new Token(source.fetch(refused));
    } catch (InterruptedException e) {
      throw interrupted();
    } catch (Exception e) {
      throw new RollcallException("no_token", "the token source has failed", e);
    }
    refused = false;
    return token;
  }

  private synchronized void refuse(Token used) {
    if (token == used) {
      token = null;
      refused = true;
    }
  }

  JsonObject read(String path, JsonObject body) {
    return call(path, body, false);
  }

  /** Sends a write with the cluster's time, so that a copy which is held up on its way cannot replace a later write. */
  void write(String path, JsonObject body) {
    if (Math.abs(System.currentTimeMillis() - timeAskedAt) > LEARN_TIME_EVERY_MS) {
      time.learn(Json.number(read("/v1/time", null), "time"));
      timeAskedAt = System.currentTimeMillis();
    }
    call(path, body, true);
  }

  private JsonObject call(String path, JsonObject body, boolean dated) {
    long began = System.nanoTime();
    boolean renewed = false;
    for (int failures = 0; ; failures++) {
      Attempt attempt = new Attempt();
      Request.Builder request = attempt.request(path, body);
      if (dated) {
        request.header("Rollcall-Sent-At", Long.toString(time.micros()));
      }
      RollcallException error;
      try (Response response = attempt.open(http.newCall(request.build()))) {
        return Json.parse(response.body().string());
      } catch (IOException e) {
        error = attempt.unanswered(e);
      } catch (RollcallException e) {
        error = e;
      }
      boolean hopeless = !attempt.recover(error) || error.needsToken() && renewed;
      renewed |= error.needsToken();
      long waitMs = waitMs(error, failures);
      if (hopeless || (System.nanoTime() - began) / 1_000_000 + waitMs > PATIENCE_MS) {
        throw error;
      }
      try {
        Thread.sleep(waitMs);
      } catch (InterruptedException e) {
        throw interrupted();
      }
    }
  }

  /** Returns the wait after a failure that follows so many others. All addresses are tried before the first back-off. */
  long waitMs(RollcallException error, int failures) {
    boolean hasAnotherTry = error.needsToken() || isOfThisNode(error) && (failures + 1) % servers.size() != 0;
    return hasAnotherTry ? 0 : error.retryAfterMs + Servers.backOffMs(failures / servers.size());
  }

  static RollcallException interrupted() {
    Thread.currentThread().interrupt();
    return new RollcallException("closed", "the thread has been interrupted");
  }
}
