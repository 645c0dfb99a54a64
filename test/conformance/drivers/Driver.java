import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import okhttp3.ConnectionSpec;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;
import rollcall.sdk.Availability;
import rollcall.sdk.ConnectionState;
import rollcall.sdk.Device;
import rollcall.sdk.Presence;
import rollcall.sdk.PresenceActivity;
import rollcall.sdk.PresenceClient;
import rollcall.sdk.Room;
import rollcall.sdk.RoomMember;
import rollcall.sdk.RoomView;
import rollcall.sdk.Watch;

/** The conformance suite's driver of the SDK for Android and the JVM. */
public final class Driver {
  private final PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);

  // Without TLS a JVM starts in half the time.
  private final OkHttpClient http = new OkHttpClient.Builder().connectionSpecs(List.of(ConnectionSpec.CLEARTEXT)).build();

  private final Map<String, Room> rooms = new HashMap<>();
  private PresenceClient client;
  private Watch watch;

  public static void main(String[] args) {
    int status = 0;
    try {
      new Driver().run();
    } catch (IOException | RuntimeException e) {
      e.printStackTrace();
      status = 1;
    }
    System.exit(status);
  }

  private void run() throws IOException {
    out.println("{\"can\":[\"quiet\",\"rooms\"]}");
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      obey(JsonParser.parseString(line).getAsJsonObject());
    }
  }

  private void obey(JsonObject command) {
    switch (text(command, "do")) {
      case "connect" -> connect(command);
      case "publish" ->
          client.setState(Availability.of(text(command, "availability")), PresenceActivity.of(text(command, "activity")));
      case "watch" -> watch.setUsers(texts(command, "users"));
      case "used" -> client.used();
      case "background" -> client.background(Duration.ofSeconds(command.get("seconds").getAsLong()));
      case "foreground" -> client.foreground();
      case "signOut" -> client.signOut();
      case "quiet" -> client.setQuiet(command.get("on").getAsBoolean());
      case "enterRoom" -> rooms.computeIfAbsent(text(command, "room"), name -> client.enterRoom(name, view -> showRoom(name, view)));
      case "leaveRoom" -> rooms.remove(text(command, "room")).close();
      default -> throw new IllegalArgumentException("unknown command " + command);
    }
  }

  private void connect(JsonObject command) {
    client =
        PresenceClient.builder(texts(command, "servers").toArray(new String[0]))
            .tokens(refused -> get(text(command, "tokenUrl")))
            .endpoint(text(command, "endpoint"))
            .device(Device.of(text(command, "device")))
            .http(http)
            .executor(Executors.newSingleThreadExecutor())
            .onState(this::showState)
            .onError(System.err::println)
            .connect();
    watch = client.watch(List.of(), this::showPresence);
  }

  private String get(String url) throws IOException {
    try (Response response = http.newCall(new Request.Builder().url(url).build()).execute()) {
      if (!response.isSuccessful()) {
        throw new IOException(response.toString());
      }
      return response.body().string();
    }
  }

  private void showState(ConnectionState state) {
    System.err.println(state);
    out.println("{\"connected\":" + (state.getStatus() == ConnectionState.Status.CONNECTED) + "}");
    if (state.getStatus() == ConnectionState.Status.ENDED) {
      JsonObject line = new JsonObject();
      line.addProperty("ended", state.toString());
      out.println(line);
    }
  }

  private void showPresence(String user, Presence presence) {
    if (presence.isStale()) {
      return;
    }
    JsonObject line = new JsonObject();
    line.addProperty("user", user);
    line.addProperty("availability", presence.getAvailability().toString());
    line.addProperty("activity", presence.getActivity().toString());
    out.println(line);
  }

  private void showRoom(String name, RoomView view) {
    JsonArray members = new JsonArray();
    for (RoomMember member : view.getMembers()) {
      members.add(member.getUser());
    }
    JsonObject line = new JsonObject();
    line.addProperty("room", name);
    line.add("members", members);
    out.println(line);
  }

  private static String text(JsonObject command, String name) {
    return command.get(name).getAsString();
  }

  private static List<String> texts(JsonObject command, String name) {
    List<String> texts = new ArrayList<>();
    for (JsonElement element : command.getAsJsonArray(name)) {
      texts.add(element.getAsString());
    }
    return texts;
  }
}
