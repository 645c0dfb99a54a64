package rollcall.sdk;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import okhttp3.HttpUrl;

/** The rules for addresses and waits that a connection and a backend share. */
final class Servers {
  private Servers() {}

  static List<HttpUrl> parse(List<String> servers) {
    if (servers.isEmpty()) {
      throw new IllegalArgumentException("there is no server");
    }
    List<HttpUrl> urls = new ArrayList<>();
    for (String server : servers) {
      HttpUrl url = HttpUrl.parse(server);
      if (url == null || url.query() != null) {
        throw new IllegalArgumentException("a server is an address such as https://presence.example.com, not " + server);
      }
      urls.add(url);
    }
    return urls;
  }

  /** Returns a random wait of up to 1, 2, 4 and then 8 s, so that the clients of a failed node do not return together. */
  static long backOffMs(int failures) {
    return ThreadLocalRandom.current().nextLong(1000L << Math.min(failures, 3));
  }
}
